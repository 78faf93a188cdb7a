//! Splits data into chunks, and checks each before the crate sees it (automerge.org/automerge-binary-format-spec).
//!
//! The crate's incremental load skips a damaged chunk silently. It also expands columns without a bound, and a few
//! bytes of run-length encoding can stand for billions of rows. So the rows are counted here without expanding them.

use std::io::Read;

use sha2::{Digest, Sha256};

use crate::{Failure, Outcome, refused};

pub const OPERATIONS_MAX: u64 = 2_000_000;
const EXPANDED_BYTES_MAX: u64 = 128 << 20;
const MAGIC: [u8; 4] = [0x85, 0x6f, 0x4a, 0x83];

#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    Document,
    Change,
    Bundle,
}

pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub fn take(&mut self, size: u64) -> Outcome<&'a [u8]> {
        let Some((taken, rest)) = self.0.split_at_checked(usize::try_from(size)?) else {
            return refused("a chunk is cut short");
        };
        self.0 = rest;
        Ok(taken)
    }

    /// A LEB128 number, and how many bits it had.
    fn bits(&mut self) -> Outcome<(u64, u32)> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.take(1)?[0];
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((value, shift + 7));
            }
        }
        refused("a number is too long")
    }

    pub fn number(&mut self) -> Outcome<u64> {
        Ok(self.bits()?.0)
    }

    fn signed(&mut self) -> Outcome<i64> {
        let (value, bits) = self.bits()?;
        let unused = 64u32.saturating_sub(bits);
        Ok((value << unused) as i64 >> unused)
    }

    pub fn prefixed(&mut self) -> Outcome<&'a [u8]> {
        let size = self.number()?;
        self.take(size)
    }

    fn skip_hashes(&mut self) -> Outcome<()> {
        let count = self.number()?;
        self.take(count.saturating_mul(32)).map(drop)
    }

    fn skip_actors(&mut self) -> Outcome<()> {
        (0..self.number()?).try_for_each(|_| self.prefixed().map(drop))
    }

    /// The specification and size of each column.
    fn columns(&mut self) -> Outcome<Vec<(u64, u64)>> {
        let count = self.number()?;
        if count > 256 {
            return refused("a chunk has more than 256 columns");
        }
        (0..count).map(|_| Ok((self.number()?, self.number()?))).collect()
    }
}

pub fn too_many_operations() -> Failure {
    Failure::Limit(format!("it would have more than {OPERATIONS_MAX} operations"))
}

/// What the chunks of one call expand to.
#[derive(Default)]
pub struct Budget {
    rows: u64,
    bytes: u64,
    /// Whether an operation begins or ends a mark.
    pub has_marks: bool,
}

impl Budget {
    fn spend(&mut self, bytes: u64) -> Outcome<()> {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes > EXPANDED_BYTES_MAX {
            return Err(Failure::Limit(format!("the data expands to more than {} MiB", EXPANDED_BYTES_MAX >> 20)));
        }
        Ok(())
    }

    fn inflate(&mut self, data: &[u8]) -> Outcome<Vec<u8>> {
        let mut inflated = Vec::new();
        flate2::bufread::DeflateDecoder::new(data).take(EXPANDED_BYTES_MAX + 1).read_to_end(&mut inflated)?;
        self.spend(inflated.len() as u64)?;
        Ok(inflated)
    }

    /// The rows of a column or, if more, those that a group column announces.
    fn rows_of(&mut self, specification: u64, data: &[u8]) -> Outcome<u64> {
        const GROUP: u64 = 0;
        const BOOLEAN: u64 = 4;
        const STRING: u64 = 5;
        const RAW: u64 = 7;
        const ACTION_COLUMN: u64 = 0x42;
        const MARK: u64 = 7;
        let (kind, mut column, mut rows) = (specification & 7, Reader(data), 0u64);
        while kind != RAW && !column.0.is_empty() {
            let run = if kind == BOOLEAN { 0 } else { column.signed()? };
            let (values, repeats) = if run > 0 { (1, run.unsigned_abs()) } else { (run.unsigned_abs(), 1) };
            if run == 0 {
                rows = rows.saturating_add(column.number()?);
            }
            for _ in 0..values {
                let value = column.number()?;
                self.has_marks |= specification == ACTION_COLUMN && value == MARK;
                if kind == STRING {
                    column.take(value)?;
                    self.spend(value.saturating_mul(repeats))?;
                }
                rows = rows.saturating_add(repeats.saturating_mul(if kind == GROUP { value.max(1) } else { 1 }));
            }
        }
        Ok(rows)
    }

    /// The most rows of any of these columns.
    fn table(&mut self, body: &mut Reader, columns: Vec<(u64, u64)>) -> Outcome<u64> {
        let mut most = 0;
        for (specification, size) in columns {
            let data = body.take(size)?;
            let inflated = if specification & 8 != 0 { Some(self.inflate(data)?) } else { None };
            most = most.max(self.rows_of(specification, inflated.as_deref().unwrap_or(data))?);
        }
        Ok(most)
    }

    fn charge(&mut self, kind: Kind, mut body: Reader) -> Outcome<()> {
        let rows = match kind {
            Kind::Document => {
                body.skip_actors()?;
                body.skip_hashes()?;
                let (changes, operations) = (body.columns()?, body.columns()?);
                self.table(&mut body, changes)?.max(self.table(&mut body, operations)?)
            }
            Kind::Change => {
                body.skip_hashes()?;
                body.prefixed()?; // the actor
                (0..3).try_for_each(|_| body.number().map(drop))?; // sequence number, first operation, time
                body.prefixed()?; // the message
                body.skip_actors()?;
                let operations = body.columns()?;
                self.table(&mut body, operations)?
            }
            Kind::Bundle => {
                body.skip_hashes()?;
                body.skip_actors()?;
                let changes = body.columns()?;
                let rows = self.table(&mut body, changes)?;
                let operations = body.columns()?;
                rows.max(self.table(&mut body, operations)?)
            }
        };
        self.rows = self.rows.saturating_add(rows);
        if self.rows > OPERATIONS_MAX { Err(too_many_operations()) } else { Ok(()) }
    }
}

fn checksum(kind: u8, body: &[u8]) -> [u8; 4] {
    let mut header = vec![kind];
    let mut size = body.len();
    while size >= 0x80 {
        header.push(size as u8 | 0x80);
        size >>= 7;
    }
    header.push(size as u8);
    let hash = Sha256::new().chain_update(header).chain_update(body).finalize();
    [hash[0], hash[1], hash[2], hash[3]]
}

/// Takes the next chunk from `data`.
pub fn next<'a>(data: &mut Reader<'a>, budget: &mut Budget) -> Outcome<(Kind, &'a [u8])> {
    let start = data.0;
    if !start.starts_with(&MAGIC) {
        return refused("it is not an Automerge document or change");
    }
    let header = data.take(9)?;
    let stored = data.prefixed()?;
    let inflated = if header[8] == 2 { Some(budget.inflate(stored)?) } else { None };
    let body = inflated.as_deref().unwrap_or(stored);
    let (kind, summed_as) = match header[8] {
        0 => (Kind::Document, 0),
        1 | 2 => (Kind::Change, 1),
        3 => (Kind::Bundle, 3),
        other => return refused(format!("a chunk has the unknown type {other}")),
    };
    if checksum(summed_as, body) != header[4..8] {
        return refused("a chunk has a wrong checksum");
    }
    budget.charge(kind, Reader(body))?;
    Ok((kind, &start[..start.len() - data.0.len()]))
}
