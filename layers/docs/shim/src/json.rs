//! A document's value as JSON, with bounded depth and size.

use std::fmt::Write;

use automerge::{Automerge, ObjId, ObjType, ROOT, ReadDoc, ScalarValue, Value};

use crate::{Failure, Outcome};

const DEPTH_MAX: usize = 128;
const BYTES_MAX: usize = 48 << 20;

pub fn view(document: &Automerge) -> Outcome<String> {
    let mut out = String::new();
    write_value(document, &Value::Object(ObjType::Map), &ROOT, 0, &mut out)?;
    Ok(out)
}

fn write_value(document: &Automerge, value: &Value, id: &ObjId, depth: usize, out: &mut String) -> Outcome<()> {
    if depth > DEPTH_MAX {
        return Err(Failure::Limit(format!("its JSON view would have more than {DEPTH_MAX} levels")));
    }
    match value {
        Value::Scalar(scalar) => write_scalar(scalar, out)?,
        Value::Object(ObjType::Text) => write_text(&document.text(id)?, out)?,
        Value::Object(ObjType::List) => {
            out.push('[');
            for (index, (item, item_id)) in document.values(id).enumerate() {
                out.push_str(if index == 0 { "" } else { "," });
                write_value(document, &item, &item_id, depth + 1, out)?;
            }
            out.push(']');
        }
        Value::Object(ObjType::Map | ObjType::Table) => {
            out.push('{');
            for (index, (key, (item, item_id))) in document.keys(id).zip(document.values(id)).enumerate() {
                out.push_str(if index == 0 { "" } else { "," });
                write_text(&key, out)?;
                out.push(':');
                write_value(document, &item, &item_id, depth + 1, out)?;
            }
            out.push('}');
        }
    }
    if out.len() > BYTES_MAX {
        return Err(Failure::Limit(format!("its JSON view would have more than {} MiB", BYTES_MAX >> 20)));
    }
    Ok(())
}

fn write_scalar(scalar: &ScalarValue, out: &mut String) -> std::fmt::Result {
    match scalar {
        ScalarValue::Str(text) => write_text(text, out),
        ScalarValue::Int(number) | ScalarValue::Timestamp(number) => write!(out, "{number}"),
        ScalarValue::Uint(number) => write!(out, "{number}"),
        ScalarValue::Counter(counter) => write!(out, "{}", i64::from(counter)),
        ScalarValue::F64(number) if number.is_finite() => write!(out, "{number:?}"),
        ScalarValue::Boolean(truth) => write!(out, "{truth}"),
        ScalarValue::Bytes(bytes) => write!(out, "{bytes:?}"),
        ScalarValue::F64(_) | ScalarValue::Unknown { .. } | ScalarValue::Null => out.write_str("null"),
    }
}

fn write_text(text: &str, out: &mut String) -> std::fmt::Result {
    out.push('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => write!(out, "\\{character}")?,
            '\n' => out.push_str("\\n"),
            _ if character.is_control() => write!(out, "\\u{:04x}", u32::from(character))?,
            _ => out.push(character),
        }
    }
    out.write_char('"')
}
