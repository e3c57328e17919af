//! The values of QuickJS, behind an interface that is safe within one call.
//!
//! Each call of QuickJS here gets the one context, and values that their [`Value`] keeps alive.

use std::ffi::{CStr, c_int};
use std::mem::ManuallyDrop;

use encoding_rs::mem::convert_utf8_to_utf16_without_replacement;
use rquickjs_sys as sys;

use super::context;

/// Says that QuickJS holds an exception.
pub struct Thrown;

pub type Caught<T> = Result<T, Thrown>;

impl Thrown {
    /// Takes the exception out of QuickJS.
    pub fn take(self) -> Value {
        // SAFETY: see the head of the file.
        Value(unsafe { sys::JS_GetException(context()) })
    }
}

/// The name of a property. It is made while the script loads, and never freed.
#[derive(Clone, Copy)]
pub struct Atom(sys::JSAtom);

impl Atom {
    pub fn of(name: &str) -> Caught<Self> {
        // From bytes, QuickJS would take "é" in UTF-8 for a known name that has these bytes in
        // Latin-1.
        let text = Value::of_text(name)?;
        // SAFETY: see the head of the file.
        match unsafe { sys::JS_ValueToAtom(context(), text.0) } {
            sys::JS_ATOM_NULL => Err(Thrown),
            atom => Ok(Self(atom)),
        }
    }
}

/// A function in Rust that the script can call: its name, its number of parameters, and itself.
pub type Native = (&'static CStr, usize, fn(&[Value]) -> Caught<Value>);

/// One counted reference to a value.
#[repr(transparent)]
pub struct Value(sys::JSValue);

impl Drop for Value {
    fn drop(&mut self) {
        // SAFETY: see the head of the file.
        unsafe {
            if sys::JS_VALUE_HAS_REF_COUNT(self.0) {
                sys::JS_FreeValue(context(), self.0);
            }
        }
    }
}

impl Clone for Value {
    fn clone(&self) -> Self {
        // SAFETY: see the head of the file.
        Self(unsafe { sys::JS_DupValue(context(), self.0) })
    }
}

/// Calls a function of QuickJS, with the context as its first argument.
macro_rules! quickjs {
    ($function:ident($($argument:expr),*)) => {
        // SAFETY: see the head of the file.
        unsafe { sys::$function(context() $(, $argument)*) }
    };
}

/// Defines methods that test the type of a value.
macro_rules! tests {
    ($($method:ident $function:ident,)*) => {$(
        pub fn $method(&self) -> bool {
            // SAFETY: see the head of the file.
            unsafe { sys::$function(self.0) }
        }
    )*};
}

fn succeeded(status: c_int) -> Caught<()> {
    if status < 0 { Err(Thrown) } else { Ok(()) }
}

impl Value {
    pub const UNDEFINED: Self = Self(sys::JS_UNDEFINED);
    pub const NULL: Self = Self(sys::JS_NULL);

    pub(super) fn checked(raw: sys::JSValue) -> Caught<Self> {
        if raw == sys::JS_EXCEPTION { Err(Thrown) } else { Ok(Self(raw)) }
    }

    pub(super) fn into_raw(self) -> sys::JSValue {
        ManuallyDrop::new(self).0
    }

    pub fn of_bool(value: bool) -> Self {
        Self(if value { sys::JS_TRUE } else { sys::JS_FALSE })
    }

    pub fn of_number(value: f64) -> Self {
        Self(sys::JS_NewFloat64(value))
    }

    pub fn of_u64(value: u64) -> Caught<Self> {
        Self::checked(quickjs!(JS_NewBigUint64(value)))
    }

    pub fn of_i64(value: i64) -> Caught<Self> {
        Self::checked(quickjs!(JS_NewBigInt64(value)))
    }

    pub fn of_text(text: &str) -> Caught<Self> {
        Self::checked(quickjs!(JS_NewStringLen(text.as_ptr().cast(), text.len() as _)))
    }

    /// Returns the string for some bytes, or `None` if they are no UTF-8.
    pub fn of_utf8(bytes: &[u8]) -> Option<Caught<Self>> {
        Some(Self::checked(if bytes.is_ascii() {
            quickjs!(JS_NewStringLen(bytes.as_ptr().cast(), bytes.len() as _))
        } else {
            // One pass checks and converts. QuickJS would take several, after a check of ours.
            let mut units = vec![0; bytes.len()];
            let length = convert_utf8_to_utf16_without_replacement(bytes, &mut units)?;
            quickjs!(JS_NewStringUTF16(units.as_ptr(), length as _))
        }))
    }

    /// Parses JSON in UTF-8. `JSON.parse` would need a string, and convert that back first.
    pub fn of_json(mut bytes: Vec<u8>) -> Caught<Self> {
        // QuickJS reads the zero after the end.
        let length = bytes.len();
        bytes.push(0);
        Self::checked(quickjs!(JS_ParseJSON(
            bytes.as_ptr().cast(),
            length as _,
            c"<input>".as_ptr()
        )))
    }

    pub fn of_bytes(bytes: &[u8]) -> Caught<Self> {
        Self::checked(quickjs!(JS_NewUint8ArrayCopy(bytes.as_ptr(), bytes.len() as _)))
    }

    pub fn of_items(items: impl IntoIterator<Item = Caught<Self>>) -> Caught<Self> {
        let array = Self::checked(quickjs!(JS_NewArray()))?;
        for (position, item) in (0..).zip(items) {
            let (item, flags) = (item?.into_raw(), sys::JS_PROP_C_W_E as c_int);
            succeeded(quickjs!(JS_DefinePropertyValueUint32(array.0, position, item, flags)))?;
        }
        Ok(array)
    }

    pub fn of_pair(first: Self, second: Self) -> Caught<Self> {
        // The array takes over both references, even if it fails.
        let items = [first.into_raw(), second.into_raw()];
        Self::checked(quickjs!(JS_NewArrayFrom(2, items.as_ptr())))
    }

    pub fn object() -> Caught<Self> {
        Self::checked(quickjs!(JS_NewObject()))
    }

    /// Returns an object without a prototype, in which a name such as `constructor` is like others.
    pub fn dictionary() -> Caught<Self> {
        Self::checked(quickjs!(JS_NewObjectProto(sys::JS_NULL)))
    }

    pub fn global() -> Self {
        Self(quickjs!(JS_GetGlobalObject()))
    }

    /// Returns the function with this position in `NATIVES`.
    pub fn of_native(position: usize) -> Caught<Self> {
        use crate::natives::NATIVES;

        unsafe extern "C" fn call(
            _: *mut sys::JSContext,
            _: sys::JSValue,
            _: c_int,
            arguments: *mut sys::JSValue,
            position: c_int,
        ) -> sys::JSValue {
            let (_, parameters, function) = NATIVES[position as usize];
            // SAFETY: QuickJS adds `undefined` up to the declared number of parameters.
            let arguments = match parameters {
                0 => &[],
                _ => unsafe { std::slice::from_raw_parts(arguments.cast(), parameters) },
            };
            function(arguments).map_or(sys::JS_EXCEPTION, Value::into_raw)
        }

        let (name, parameters, _) = NATIVES[position];
        // SAFETY: the kind tells QuickJS the true signature of the function.
        let function = unsafe { sys::JSCFunctionType { generic_magic: Some(call) }.generic };
        let kind = sys::JSCFunctionEnum_JS_CFUNC_generic_magic;
        let (parameters, position) = (parameters as c_int, position as c_int);
        Self::checked(quickjs!(JS_NewCFunction2(
            function,
            name.as_ptr(),
            parameters,
            kind,
            position
        )))
    }

    pub fn throw_type_error(message: &str) -> Thrown {
        // The message is set afterwards, because QuickJS would take it for a format, and cut it.
        quickjs!(JS_ThrowTypeError(c"".as_ptr()));
        let error = Thrown.take();
        if Self::of_text(message).and_then(|text| error.insert("message", text)).is_ok() {
            quickjs!(JS_Throw(error.into_raw()));
        }
        Thrown
    }

    tests! {
        is_undefined JS_IsUndefined,
        is_null JS_IsNull,
        is_bigint JS_IsBigInt,
        is_string JS_IsString,
        is_object JS_IsObject,
        is_array JS_IsArray,
        is_promise JS_IsPromise,
        is_map JS_IsMap,
    }

    pub fn is_nothing(&self) -> bool {
        self.is_undefined() || self.is_null()
    }

    pub fn is_instance_of(&self, class: &Self) -> bool {
        quickjs!(JS_IsInstanceOf(self.0, class.0)) > 0
    }

    pub fn bool(&self) -> Option<bool> {
        // SAFETY: see the head of the file.
        unsafe { sys::JS_IsBool(self.0).then(|| sys::JS_VALUE_GET_BOOL(self.0)) }
    }

    pub fn number(&self) -> Option<f64> {
        // SAFETY: see the head of the file.
        unsafe {
            if sys::JS_IsInt(self.0) {
                return Some(sys::JS_VALUE_GET_INT(self.0).into());
            }
            sys::JS_IsNumber(self.0).then(|| sys::JS_VALUE_GET_FLOAT64(self.0))
        }
    }

    /// Returns a `bigint` that fits. QuickJS alone would drop the higher bits without a word.
    pub fn i64(&self) -> Option<i64> {
        let low_bits = self.low_bits()?;
        self.equals(&Self::of_i64(low_bits).ok()?).then_some(low_bits)
    }

    /// Works as [`i64`](Self::i64).
    pub fn u64(&self) -> Option<u64> {
        let low_bits = self.low_bits()?.cast_unsigned();
        self.equals(&Self::of_u64(low_bits).ok()?).then_some(low_bits)
    }

    fn low_bits(&self) -> Option<i64> {
        let mut bits = 0;
        (self.is_bigint() && quickjs!(JS_ToBigInt64(&raw mut bits, self.0)) == 0).then_some(bits)
    }

    fn equals(&self, other: &Self) -> bool {
        self.0 == other.0 || quickjs!(JS_IsStrictEqual(self.0, other.0))
    }

    /// Returns a string, unless it has half of a surrogate pair, which UTF-8 cannot hold.
    pub fn text(&self) -> Option<String> {
        self.with_text(str::to_owned)
    }

    /// Lends a string to `read`. Returns `None` for other values, and for half of a surrogate pair.
    pub fn with_text<T>(&self, read: impl FnOnce(&str) -> T) -> Option<T> {
        /// The first byte of each half of a surrogate pair, and of some Korean syllables.
        const SURROGATE_LEAD: u8 = 0xed;
        /// The second byte of those syllables is lower.
        const SURROGATE_SECOND_MIN: u8 = 0xa0;

        if !self.is_string() {
            return None;
        }
        let checked = |bytes: &[u8]| {
            let is_surrogate = |at: usize| bytes[at + 1] >= SURROGATE_SECOND_MIN;
            if memchr::memchr_iter(SURROGATE_LEAD, bytes).any(is_surrogate) {
                return None;
            }
            // SAFETY: QuickJS writes valid UTF-8 for all but half of a surrogate pair.
            Some(read(unsafe { str::from_utf8_unchecked(bytes) }))
        };
        self.with_text_bytes(checked).ok()?
    }

    /// Returns the text that `String(value)` gives.
    pub fn shown(&self) -> Caught<String> {
        self.with_text_bytes(|bytes| String::from_utf8_lossy(bytes).into_owned())
    }

    fn with_text_bytes<T>(&self, read: impl FnOnce(&[u8]) -> T) -> Caught<T> {
        let mut length = 0;
        let text = quickjs!(JS_ToCStringLen2(&raw mut length, self.0, false));
        if text.is_null() {
            return Err(Thrown);
        }
        // SAFETY: QuickJS has returned this many bytes.
        let result = read(unsafe { std::slice::from_raw_parts(text.cast(), length as usize) });
        quickjs!(JS_FreeCString(text));
        Ok(result)
    }

    /// Returns the content of a `Uint8Array`.
    pub fn bytes(&self) -> Option<Vec<u8>> {
        // SAFETY: see the head of the file.
        let kind = unsafe { sys::JS_GetTypedArrayType(self.0) };
        if kind != sys::JSTypedArrayEnum_JS_TYPED_ARRAY_UINT8 as c_int {
            return None;
        }
        let mut length = 0;
        let start = quickjs!(JS_GetUint8Array(&raw mut length, self.0));
        // SAFETY: QuickJS has returned this many bytes.
        (!start.is_null())
            .then(|| unsafe { std::slice::from_raw_parts(start, length as usize) }.to_vec())
    }

    pub fn get(&self, name: Atom) -> Caught<Self> {
        Self::checked(quickjs!(JS_GetProperty(self.0, name.0)))
    }

    pub fn property(&self, name: &str) -> Caught<Self> {
        let atom = Atom::of(name)?;
        let value = self.get(atom);
        quickjs!(JS_FreeAtom(atom.0));
        value
    }

    /// Adds an own property, whatever setters the prototypes have.
    pub fn define(&self, name: Atom, value: Self) -> Caught<()> {
        let (value, flags) = (value.into_raw(), sys::JS_PROP_C_W_E as c_int);
        succeeded(quickjs!(JS_DefinePropertyValue(self.0, name.0, value, flags)))
    }

    /// Works as [`define`](Self::define).
    pub fn insert(&self, name: &str, value: Self) -> Caught<()> {
        let atom = Atom::of(name)?;
        let defined = self.define(atom, value);
        quickjs!(JS_FreeAtom(atom.0));
        defined
    }

    /// Returns the items of an array. They are read one by one, because it may have many holes.
    pub fn items(&self) -> Caught<impl ExactSizeIterator<Item = Caught<Self>>> {
        let mut length = 0;
        succeeded(quickjs!(JS_GetLength(self.0, &raw mut length)))?;
        let item = |position| Self::checked(quickjs!(JS_GetPropertyUint32(self.0, position)));
        Ok((0..length as u32).map(item))
    }

    /// Returns the names and values that `Object.entries` gives.
    pub fn entries(&self) -> Caught<Vec<(Self, Self)>> {
        let (mut names, mut count) = (std::ptr::null_mut(), 0);
        let flags = (sys::JS_GPN_STRING_MASK | sys::JS_GPN_ENUM_ONLY) as c_int;
        succeeded(quickjs!(JS_GetOwnPropertyNames(&raw mut names, &raw mut count, self.0, flags)))?;
        let entries = (0..count as usize).map(|position| {
            // SAFETY: QuickJS has returned this many names.
            let name = unsafe { (*names.add(position)).atom };
            Ok((Self::checked(quickjs!(JS_AtomToString(name)))?, self.get(Atom(name))?))
        });
        let entries = entries.collect();
        quickjs!(JS_FreePropertyEnum(names, count));
        entries
    }

    pub fn call(&self, arguments: &[Self]) -> Caught<Self> {
        let (count, first) = (arguments.len() as c_int, arguments.as_ptr().cast_mut().cast());
        Self::checked(quickjs!(JS_Call(self.0, sys::JS_UNDEFINED, count, first)))
    }

    /// Returns a deep copy, in which objects are shared as they are in this value.
    pub fn deep_copy(&self) -> Caught<Self> {
        let bytes = self.serialised(sys::JS_WRITE_OBJ_REFERENCE)?;
        Self::deserialised(&bytes, sys::JS_READ_OBJ_REFERENCE)
    }

    pub(super) fn serialised(&self, flags: u32) -> Caught<Vec<u8>> {
        let mut length = 0;
        let start = quickjs!(JS_WriteObject(&raw mut length, self.0, flags as c_int));
        if start.is_null() {
            return Err(Thrown);
        }
        // SAFETY: QuickJS has returned this many bytes.
        let bytes = unsafe { std::slice::from_raw_parts(start, length as usize) }.to_vec();
        quickjs!(js_free(start.cast()));
        Ok(bytes)
    }

    pub(super) fn deserialised(bytes: &[u8], flags: u32) -> Caught<Self> {
        Self::checked(quickjs!(JS_ReadObject(bytes.as_ptr(), bytes.len() as _, flags as c_int)))
    }
}
