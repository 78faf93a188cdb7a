//! The automerge crate behind three C functions. automerge.hpp has the other side, and describes each operation.
//!
//! No panic crosses the boundary. A failure after the document was touched marks it as spoiled, and its owner drops it.

mod chunk;
mod diff;
mod document;
mod edit;
mod json;
mod sync;

use std::ffi::c_void;
use std::panic::{AssertUnwindSafe, catch_unwind};

use document::Document;

pub enum Failure {
    Refused(String),
    Limit(String),
}

pub type Outcome<T> = Result<T, Failure>;

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Failure::Refused(error.to_string())
    }
}

pub fn refused<T>(cause: impl Into<String>) -> Outcome<T> {
    Err(Failure::Refused(cause.into()))
}

const REFUSED: u32 = 1;
const LIMIT: u32 = 2;
const SPOILED: u32 = 4;

fn dispatch(document: &mut Document, operation: u32, input: &[u8]) -> Outcome<Vec<u8>> {
    match operation {
        0 => document.load(input).map(|()| Vec::new()),
        1 => document.merge(input),
        2 => edit::set(document, input),
        3 => document.drop_waiting().map(|()| Vec::new()),
        4 => Ok(document.summary().into_bytes()),
        5 => document.changes_since(input),
        6 => document.snapshot(),
        7 => json::view(&document.inner).map(String::into_bytes),
        8 => sync::changes(input),
        9 => sync::answer(&mut document.inner, input),
        10 => sync::offer(&mut document.inner, input),
        _ => refused("unknown operation"),
    }
}

#[unsafe(no_mangle)]
pub extern "C" fn aspen_automerge_new() -> Box<Document> {
    // This library has its own copy of Rust's runtime, so the hook silences no other code.
    static QUIET: std::sync::Once = std::sync::Once::new();
    QUIET.call_once(|| std::panic::set_hook(Box::new(|_| {})));
    Box::default()
}

#[unsafe(no_mangle)]
pub extern "C" fn aspen_automerge_free(_: Option<Box<Document>>) {}

/// Gives `sink` the result, or the cause of a failure. Returns 0, or the flags above.
///
/// # Safety
/// `input` points to `size` bytes, unless `size` is 0.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn aspen_automerge_call(
    document: &mut Document,
    operation: u32,
    input: *const u8,
    size: usize,
    sink: extern "C" fn(*mut c_void, *const u8, usize),
    context: *mut c_void,
) -> u32 {
    let input = if size == 0 { &[] } else { unsafe { std::slice::from_raw_parts(input, size) } };
    document.touched = false;
    let outcome = catch_unwind(AssertUnwindSafe(|| dispatch(document, operation, input))).unwrap_or_else(|panic| {
        document.touched = true;
        let text = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
        refused(format!("Automerge gave up: {:.200}", text.unwrap_or("no cause")))
    });
    let spoiled = if document.touched { SPOILED } else { 0 };
    let (status, output) = match outcome {
        Ok(output) => (0, output),
        Err(Failure::Refused(cause)) => (REFUSED | spoiled, cause.into_bytes()),
        Err(Failure::Limit(cause)) => (LIMIT | spoiled, cause.into_bytes()),
    };
    sink(context, output.as_ptr(), output.len());
    status
}
