//! Turns the result of a call into the answer to its client.

use quorate_guest::api::write_json_text;
use quorate_guest::service::Form;
use quorate_guest::{Data, HttpAnswer, Reply};

use super::program;
use super::values::{Converted, DEPTH_MAX, fitting, is_plain_object, with_text};
use crate::engine::Value;
use crate::types::{Described, Type, read_whole, written};

/// The first words of the error for a result that does not have its type.
const SUBJECT: &str = "the result";

impl Described {
    /// Checks the result of a call, and returns the answer.
    pub(super) fn reply(self, result: &Value, form: Form) -> Converted<Reply> {
        if form == Form::Rows {
            let encoded = self.of_script(result, SUBJECT)?;
            return Ok(read_whole(&encoded, |input| self.read_rows(input))?);
        }
        let mut json = String::new();
        self.write_result(result, DEPTH_MAX, &mut json).map_err(|unfit| unfit.within(SUBJECT))?;
        Ok(Reply::http(HttpAnswer::json(200, json)))
    }

    /// Appends the JSON of a value. The frequent parts of rows are written directly. All others go
    /// through their stored encoding, which also has the errors for values of a wrong type.
    fn write_result(self, value: &Value, depth: u32, out: &mut String) -> Converted<()> {
        match self.kind() {
            Type::U32 if let Some(number) = fitting::<u32>(value) => number.write_json(out),
            Type::I32 if let Some(number) = fitting::<i32>(value) => number.write_json(out),
            Type::Text => with_text(value, |text| write_json_text(text, out))?,
            Type::Named { of, .. } => self.at(*of).write_result(value, depth, out)?,
            Type::Optional { of } if !value.is_nothing() => {
                self.at(*of).write_result(value, depth, out)?;
            }
            Type::List { of } if depth > 0 && value.is_array() => {
                out.push('[');
                for (position, item) in value.items()?.enumerate() {
                    if position > 0 {
                        out.push(',');
                    }
                    let item = self.at(*of).write_result(&item?, depth - 1, out);
                    item.map_err(|unfit| unfit.within(&format!("[{position}]")))?;
                }
                out.push(']');
            }
            Type::Struct { .. } if depth > 0 && is_plain_object(value) => {
                self.write_result_fields(value, depth - 1, out)?;
            }
            _ => {
                let encoded = written(|stored| self.write(value, depth, stored))?;
                read_whole(&encoded, |input| self.write_json(input, out))?;
            }
        }
        Ok(())
    }

    fn write_result_fields(self, object: &Value, depth: u32, out: &mut String) -> Converted<()> {
        let json_names = &program().json_names[self.position as usize];
        out.push('{');
        let start = out.len();
        for ((field, atom), name) in self.fields().iter().zip(self.atoms()).zip(json_names) {
            let (of, value) = (self.at(field.of), object.get(*atom)?);
            if value.is_undefined() && of.omits_none() {
                continue;
            }
            if out.len() > start {
                out.push(',');
            }
            out.push_str(name);
            let member = of.write_result(&value, depth, out);
            member.map_err(|unfit| unfit.within(&format!(".{}", field.name)))?;
        }
        out.push('}');
        Ok(())
    }
}
