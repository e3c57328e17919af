//! The exports that the build of a project calls. A component does not show them.

#![allow(unsafe_code)] // The exports have fixed names.

use std::cell::RefCell;

use quorate_guest::service::check_schedule;
use quorate_guest::{Data, Failure, trace};

use super::calls::{ScriptCall, ScriptQueue};
use super::migrations::ScriptConversion;
use super::outboxes::ScriptOutbox;
use super::tables::ScriptTable;
use super::{PROGRAM, Program, program, scope};
use crate::declared::DeclaredService;
use crate::engine::{self, Atom, Caught, Value, heap};
use crate::natives::NATIVES;
use crate::source_lines::SourceLines;

/// The global variable in which the SDK finds the functions of the runtime.
const HOST_OBJECT: &str = "__quorate";

thread_local! {
    /// The arguments of the next export.
    static BUFFERS: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

/// Adds an argument of this size, and returns the place to which the build writes it.
#[unsafe(no_mangle)]
extern "C" fn quorate_argument(bytes: usize) -> *mut u8 {
    let mut buffer = vec![0; bytes];
    let start = buffer.as_mut_ptr();
    BUFFERS.with_borrow_mut(|all| all.push(buffer));
    start
}

fn arguments<const N: usize>() -> [Vec<u8>; N] {
    std::panic::set_hook(Box::new(|panic| trace::error(&panic.to_string())));
    BUFFERS.take().try_into().expect("the build passes all arguments")
}

fn from_json<T: Data>(text: &[u8]) -> T {
    let json = serde_json::from_slice(text).expect("the SDK writes JSON");
    T::read_json(json).unwrap_or_else(|wrong| panic!("{}", Failure::from(wrong).message))
}

fn or_abort<T>(result: Caught<T>) -> T {
    result.unwrap_or_else(|thrown| engine::abort_for(&thrown.take()))
}

/// Compiles the bundle in the argument. Returns the bytecode.
#[unsafe(no_mangle)]
extern "C" fn quorate_compile() -> u64 {
    let [source] = arguments();
    engine::start(scope::time_us);
    returned(or_abort(engine::compile(source)))
}

/// Returns the description of the loaded service, in JSON. Tests take its types from there.
#[unsafe(no_mangle)]
extern "C" fn quorate_description() -> u64 {
    returned(program().declared.to_json().into_bytes())
}

/// Returns the place of some bytes in the higher half, and their number in the lower one.
fn returned(bytes: Vec<u8>) -> u64 {
    let bytes = bytes.leak();
    (bytes.as_ptr().addr() as u64) << 32 | bytes.len() as u64
}

/// Runs the bytecode in the first argument, with the [`SourceLines`] in the second, and seals the
/// heap. Returns its size. This needs another instance than the compiler, whose garbage would stay.
#[unsafe(no_mangle)]
extern "C" fn quorate_load() -> usize {
    let [bytecode, lines] = arguments();
    engine::start(scope::time_us);
    or_abort(add_natives());
    or_abort(engine::run(&bytecode, from_json::<SourceLines>(&lines)));
    scope::refuse_pending_work();
    drop((bytecode, lines));
    engine::seal(program().declared.limits().memory_bytes);
    // The module sets the hook at its first call.
    drop(std::panic::take_hook());
    heap::sealed_bytes()
}

fn add_natives() -> Caught<()> {
    let host = Value::object()?;
    for (position, (name, ..)) in NATIVES.iter().enumerate() {
        host.insert(&name.to_string_lossy(), Value::of_native(position)?)?;
    }
    Value::global().insert(HOST_OBJECT, host)
}

/// Takes the description of the service, the array of its functions, the object for their context,
/// and the class `Failure`.
pub fn declare(arguments: &[Value]) -> Caught<Value> {
    let [description, functions, context, failure_class] = arguments else { unreachable!() };
    assert!(PROGRAM.get().is_none(), "the SDK declares one service");
    let declared: &DeclaredService =
        Box::leak(Box::new(from_json(description.shown()?.as_bytes())));
    for schedule in &declared.schedules {
        check_schedule(&schedule.declaration())
            .map_err(|failure| Value::throw_type_error(&failure.message))?;
    }

    let atoms_of = |position| {
        declared.type_at(position as u32).field_names().into_iter().map(Atom::of).collect()
    };
    let json_names_of = |position| {
        let fields = declared.type_at(position as u32).fields();
        fields.iter().map(|field| field.name.to_json() + ":").collect()
    };
    let removals = declared.calls.iter().filter(|call| call.frees_space);
    let conversions = declared.conversions.iter();
    PROGRAM.set(Some(Box::leak(Box::new(Program {
        declared,
        atoms: (0..declared.types.len()).map(atoms_of).collect::<Caught<_>>()?,
        json_names: (0..declared.types.len()).map(json_names_of).collect(),
        variant_atom: Atom::of("type")?,
        functions: functions.items()?.collect::<Caught<_>>()?,
        context: context.clone(),
        failure_class: failure_class.clone(),
        bigint: Value::global().property("BigInt")?,
        calls: declared.calls.iter().map(|call| ScriptCall::new(declared, call)).collect(),
        removals: removals.map(|call| call.name.as_str()).collect(),
        tables: declared.tables.iter().map(|table| ScriptTable::new(declared, table)).collect(),
        queues: declared.queues.iter().map(|queue| ScriptQueue::new(declared, queue)).collect(),
        outboxes: declared.outboxes.iter().map(|it| ScriptOutbox::new(declared, it)).collect(),
        conversions: conversions.map(|it| ScriptConversion::new(declared, it)).collect(),
    }))));
    Ok(Value::UNDEFINED)
}
