//! The host functions of a WebAssembly guest. aspen_guest.h documents each, and docs/guides/webassembly.md is the
//! guide.
//!
//! Build for wasm32-wasip1. A program with a `main` function runs as a job. For services, daemons and children, build a
//! `cdylib` with `#[no_mangle] pub extern "C"` functions. A call that the grant does not allow ends the guest.

mod imports;

use std::time::Duration;

/// A failed host call, with a code of aspen.h.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    pub code: i64,
    pub message: String,
}

impl Error {
    pub const NOT_FOUND: i64 = 3;
    pub const TIMED_OUT: i64 = 13;
}

impl std::fmt::Display for Error {
    fn fmt(&self, formatter: &mut std::fmt::Formatter) -> std::fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

pub type Result<T> = std::result::Result<T, Error>;

/// Calls an import with byte strings, and then numbers. The host reads only those bytes, and only during the call.
macro_rules! host {
    ($name:ident $(, $bytes:expr)* $(; $($number:expr),*)?) => {
        unsafe { imports::$name($($bytes.as_ptr().cast(), $bytes.len(),)* $($($number as i64),*)?) }
    };
}

fn buffer() -> Vec<u8> {
    let mut data = Vec::new();
    // The host writes at most the capacity that it is given.
    unsafe {
        data.resize(imports::read(std::ptr::null_mut(), 0) as usize, 0);
        imports::read(data.as_mut_ptr(), data.len());
    }
    data
}

fn text() -> String {
    String::from_utf8_lossy(&buffer()).into_owned()
}

fn number(result: i64) -> Result<i64> {
    if result < 0 {
        return Err(Error { code: -result, message: text() });
    }
    Ok(result)
}

fn done(result: i64) -> Result<()> {
    number(result).map(drop)
}

fn bytes(result: i64) -> Result<Vec<u8>> {
    number(result).map(|_| buffer())
}

fn ms(duration: Duration) -> i64 {
    duration.as_millis().try_into().unwrap_or(i64::MAX)
}

/// The payload, request or event. Call it before other host functions, which replace it; standard input keeps it.
pub fn input() -> Vec<u8> {
    buffer()
}

/// Appends to the result, as standard output does.
pub fn write(data: &[u8]) {
    host!(write, data);
}

/// Marks the result as JSON.
pub fn mark_json() {
    host!(json);
}

/// Ends the job, call or event with an error.
pub fn fail(message: &str) -> ! {
    host!(fail, message);
    unreachable!()
}

/// Adds a line to the log, as standard error does.
pub fn log(line: &str) {
    host!(log, line);
}

#[derive(Clone, Copy, Debug)]
pub enum Fact {
    Instance = 0,
    Parent = 1,
    TimeMs = 5,
    Position = 6,
    Replaying = 7,
    RestoredVersion = 8,
}

pub fn info(fact: Fact) -> Result<i64> {
    number(host!(info; fact))
}

pub fn publish(channel: &str, data: &[u8]) -> Result<()> {
    done(host!(publish, channel, data))
}

/// Sends an event to a daemon.
pub fn post(daemon: &str, data: &[u8]) -> Result<()> {
    done(host!(post, daemon, data))
}

/// Calls SERVICE.METHOD.
pub fn call(target: &str, data: &[u8], is_json: bool) -> Result<Vec<u8>> {
    bytes(host!(call, target, data; is_json))
}

pub fn get(key: &[u8]) -> Result<Option<Vec<u8>>> {
    match bytes(host!(get, key)) {
        Err(error) if error.code == Error::NOT_FOUND => Ok(None),
        other => other.map(Some),
    }
}

/// Returns the store's revision.
pub fn put(key: &[u8], value: &[u8]) -> Result<i64> {
    number(host!(put, key, value))
}

/// Returns the store's revision.
pub fn delete(key: &[u8]) -> Result<i64> {
    number(host!(delete, key))
}

/// A key with its revision, or a record with its offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub key: Vec<u8>,
    pub value: Vec<u8>,
    pub number: i64,
}

fn entries(result: i64) -> Result<Vec<Entry>> {
    let little_endian = |word: &[u8]| word.iter().rev().fold(0, |sum, &byte| sum << 8 | i64::from(byte));
    let list = bytes(result)?;
    let (mut rest, mut all) = (&list[..], Vec::new());
    while !rest.is_empty() {
        let (head, body) = rest.split_at(24);
        let (key, body) = body.split_at(little_endian(&head[16..20]) as usize);
        let (value, next) = body.split_at(little_endian(&head[20..]) as usize);
        all.push(Entry { key: key.into(), value: value.into(), number: little_endian(&head[..8]) });
        rest = next;
    }
    Ok(all)
}

/// Returns a page of the keys with a prefix, from `start` to before `end`; an empty one is no bound.
pub fn range(prefix: &[u8], start: &[u8], end: &[u8], count: u32) -> Result<Vec<Entry>> {
    entries(host!(range, prefix, start, end; count))
}

#[derive(Clone, Copy, Debug)]
pub enum Step<'a> {
    /// Revision 0 means that the key is absent.
    IfRevision(&'a [u8], i64),
    IfValue(&'a [u8], &'a [u8]),
    Put(&'a [u8], &'a [u8]),
    Delete(&'a [u8]),
}

/// Makes all changes if all conditions hold, and then returns the store's revision.
pub fn transact(steps: &[Step]) -> Result<Option<i64>> {
    let mut list = Vec::<u8>::new();
    for &step in steps {
        let (revision, kind, key, value): (i64, i64, &[u8], &[u8]) = match step {
            Step::IfRevision(key, revision) => (revision, 1, key, &[]),
            Step::IfValue(key, value) => (0, 2, key, value),
            Step::Put(key, value) => (0, 3, key, value),
            Step::Delete(key) => (0, 4, key, &[]),
        };
        list.extend([revision, kind].iter().flat_map(|word| word.to_le_bytes()));
        list.extend([key, value].iter().flat_map(|part| (part.len() as u32).to_le_bytes()));
        list.extend(key.iter().chain(value));
    }
    number(host!(transact, list)).map(|revision| (revision != 0).then_some(revision))
}

/// Adds a record to an event log, and returns its offset.
pub fn append(log: &str, data: &[u8]) -> Result<i64> {
    number(host!(append, log, data))
}

/// Returns a page of records from `offset` on; -1 is the oldest.
pub fn read_log(log: &str, offset: i64, count: u32) -> Result<Vec<Entry>> {
    entries(host!(read_log, log; offset, count))
}

/// Returns the new job's id.
pub fn submit(kind: &str, payload: &[u8], is_json: bool) -> Result<String> {
    number(host!(submit, kind, payload; is_json)).map(|_| text())
}

/// Waits for a job's result. Here and elsewhere, `Duration::MAX` is no timeout.
pub fn result(id: &str, timeout: Duration) -> Result<Vec<u8>> {
    bytes(host!(result, id; ms(timeout)))
}

/// A lock, a blob or an item of a queue. Dropping it releases the lock, or returns the item.
#[derive(Debug)]
pub struct Handle(i64);

impl Handle {
    /// Acknowledges an item.
    pub fn ack(self) -> Result<()> {
        done(host!(ack; self.0))
    }

    /// A lock's fencing token.
    pub fn token(&self) -> Result<i64> {
        number(host!(token; self.0))
    }

    /// Bytes of a blob.
    pub fn read(&self, offset: u64, length: u32) -> Result<Vec<u8>> {
        bytes(host!(blob_read; self.0, offset, length))
    }
}

impl Drop for Handle {
    // The host refuses one that was acknowledged or sent, and never reuses its number.
    fn drop(&mut self) {
        host!(close; self.0);
    }
}

/// Returns the item's id.
pub fn enqueue(queue: &str, data: &[u8]) -> Result<i64> {
    number(host!(enqueue, queue, data))
}

pub fn dequeue(queue: &str, timeout: Duration) -> Result<(Handle, Vec<u8>)> {
    number(host!(dequeue, queue; ms(timeout))).map(|item| (Handle(item), buffer()))
}

pub fn lock(name: &str, wait: bool) -> Result<Handle> {
    number(host!(lock, name; wait)).map(Handle)
}

/// Also returns the digest.
pub fn put_blob(pin: &str, data: &[u8], ttl: Duration) -> Result<(Handle, String)> {
    number(host!(blob_put, pin, data; ms(ttl))).map(|blob| (Handle(blob), text()))
}

pub fn open_blob(digest: &str) -> Result<Handle> {
    number(host!(blob_open, digest)).map(Handle)
}

/// What a child gets. A limit of 0 is the default.
#[derive(Clone, Debug, Default)]
pub struct Child<'a> {
    pub allow: &'a [&'a str],
    pub memory_bytes: u64,
    pub fuel: u64,
    pub linked: bool,
    pub may_spawn: bool,
    pub remote: bool,
}

/// Runs an export in a new instance, and returns its id.
pub fn spawn(entry: &str, input: &[u8], child: &Child) -> Result<i64> {
    let flags = u8::from(child.linked) | u8::from(child.may_spawn) << 1 | u8::from(child.remote) << 2;
    let allow = child.allow.join(" ");
    number(host!(spawn, entry, input, allow; child.memory_bytes, child.fuel, flags))
}

/// Makes a failure of either instance end the other.
pub fn link(instance: i64) -> Result<()> {
    done(host!(link; instance))
}

/// Makes the end of a linked instance a message with `TAG_EXIT`.
pub fn trap_exits(enabled: bool) {
    host!(trap_exits; enabled);
}

pub const TAG_EXIT: i64 = -1;
/// Of what a remote child wrote.
pub const TAG_RESULT: i64 = i32::MAX as i64;

#[derive(Debug)]
pub struct Message {
    pub sender: i64,
    pub tag: i64,
    pub data: Vec<u8>,
    pub handle: Option<Handle>,
}

pub fn send(instance: i64, tag: i64, data: &[u8], handle: Option<Handle>) -> Result<()> {
    let moved = handle.as_ref().map_or(0, |handle| handle.0);
    done(unsafe { imports::send(instance, tag, data.as_ptr(), data.len(), moved) })
}

/// Returns the oldest message with one of the tags, or with any if there are none.
pub fn receive(tags: &[i64], timeout: Duration) -> Result<Message> {
    let wanted: Vec<u8> = tags.iter().flat_map(|tag| tag.to_le_bytes()).collect();
    let data = bytes(host!(receive, wanted; ms(timeout)))?;
    let [sender, tag, handle] = [2, 3, 4].map(|fact| host!(info; fact));
    Ok(Message { sender, tag, data, handle: (handle != 0).then(|| Handle(handle)) })
}

/// The name of the channel, timer or daemon of a daemon's event.
pub fn source() -> String {
    host!(source);
    text()
}

/// Has a daemon's export `on_timer` called. A period of 0 fires once.
pub fn set_timer(name: &str, data: &[u8], delay: Duration, period: Duration) {
    host!(set_timer, name, data; ms(delay), ms(period));
}

pub fn cancel_timer(name: &str) {
    host!(cancel_timer, name);
}

/// Ends a daemon after this event; with a reason, as a failure.
pub fn exit(reason: &str) {
    host!(exit, reason);
}
