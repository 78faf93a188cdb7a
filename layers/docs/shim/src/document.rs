//! A document that accepts only what it can save and load again.

use std::collections::{HashMap, HashSet};

use automerge::{Automerge, AutomergeError, Bundle, Change, ChangeHash, ReadDoc, SaveOptions};

use crate::chunk::{self, Budget, Kind, OPERATIONS_MAX, Reader};
use crate::{Failure, Outcome, refused};

const WAITING_MAX: usize = 10_000;
const HEADS_MAX: usize = 10_000;
const MISSING_SHOWN_MAX: usize = 100;
/// Above this, the whole document may be smaller than some of its changes.
const CHANGES_BYTES_SMALL: usize = 64 << 10;

#[derive(Default)]
pub struct Document {
    pub inner: Automerge,
    /// Whether the running operation has begun to change the document.
    pub touched: bool,
    /// The changes in the crate's queue, which lack a dependency.
    waiting: HashSet<ChangeHash>,
}

/// What some chunks would add to a document.
#[derive(Default)]
struct Addition {
    /// A whole document, to replace an empty one. That is much faster than applying its changes.
    base: Option<Automerge>,
    changes: Vec<Change>,
    encoded: Vec<u8>,
}

fn has(document: &Automerge, hash: &ChangeHash) -> bool {
    document.get_change_meta_by_hash(hash).is_some()
}

/// Those of the concatenated hashes that the document has.
pub fn known_heads(document: &Automerge, hashes: &[u8]) -> Outcome<Vec<ChangeHash>> {
    let mut heads = hashes.chunks(32).map(ChangeHash::try_from).collect::<Result<Vec<_>, _>>()?;
    heads.retain(|head| has(document, head));
    heads.sort();
    heads.dedup();
    Ok(heads)
}

fn json_list(hashes: &[ChangeHash]) -> String {
    hashes.iter().map(|hash| format!("\"{hash}\"")).collect::<Vec<_>>().join(",")
}

impl Document {
    fn decode(&self, data: &[u8], stored: bool) -> Outcome<Addition> {
        let (mut data, mut budget, mut addition) = (Reader(data), Budget::default(), Addition::default());
        let mut seen = HashSet::new();
        while !data.0.is_empty() {
            if stored {
                budget = Budget::default(); // stored chunks were charged when they arrived, and may overlap
            }
            let (kind, bytes) = chunk::next(&mut data, &mut budget)?;
            let current = addition.base.as_ref().unwrap_or(&self.inner);
            let mut changes = match kind {
                Kind::Change => vec![Change::try_from(bytes)?],
                Kind::Bundle => {
                    // The crate checks a bundle's operations less than those of a single change.
                    let unchecked = Bundle::try_from(bytes)?.to_changes()?;
                    unchecked.iter().map(|change| Change::try_from(change.raw_bytes())).collect::<Result<_, _>>()?
                }
                Kind::Document => {
                    let other = Automerge::load(bytes)?;
                    if current.is_empty() && self.waiting.is_empty() && seen.is_empty() && !other.is_empty() {
                        addition.base = Some(other);
                        addition.encoded.extend(bytes);
                        continue;
                    }
                    current.get_changes_added(&other)
                }
            };
            changes.retain(|change| {
                let hash = change.hash();
                !has(current, &hash) && !self.waiting.contains(&hash) && seen.insert(hash)
            });
            if changes.iter().any(|change| change.start_op().get() > OPERATIONS_MAX) {
                return Err(chunk::too_many_operations());
            }
            if changes.iter().map(|change| change.raw_bytes().len()).sum::<usize>() > bytes.len() {
                addition.encoded.extend(bytes);
            } else {
                changes.iter().for_each(|change| addition.encoded.extend(change.raw_bytes()));
            }
            addition.changes.append(&mut changes);
        }
        Ok(addition)
    }

    /// Returns the heads after the base and before the changes.
    fn apply(&mut self, base: Option<Automerge>, changes: Vec<Change>) -> Outcome<Vec<ChangeHash>> {
        self.touched = true;
        if let Some(base) = base {
            self.inner = base;
        }
        let before = self.inner.get_heads();
        if changes.is_empty() {
            return Ok(before);
        }
        self.waiting.extend(changes.iter().map(Change::hash));
        match self.inner.apply_changes(changes) {
            Err(AutomergeError::DuplicateSeqNumber(number, actor)) => refused(format!(
                "the actor {:.64} has another change with the sequence number {number}; \
                 give each copy of a document its own actor id",
                actor.to_hex_string()
            )),
            applied => {
                applied?;
                self.waiting.retain(|hash| !has(&self.inner, hash));
                Ok(before)
            }
        }
    }

    pub fn load(&mut self, data: &[u8]) -> Outcome<()> {
        let Addition { base, changes, .. } = self.decode(data, true)?;
        self.apply(base, changes).map(drop)
    }

    pub fn merge(&mut self, data: &[u8]) -> Outcome<Vec<u8>> {
        let Addition { base, changes, encoded } = self.decode(data, false)?;
        if encoded.is_empty() {
            return Ok(encoded);
        }
        let before = self.apply(base, changes)?;
        self.check_limits()?;
        self.check_since(&before)?;
        Ok(encoded)
    }

    /// The crate applies some changes that make no sense, and then cannot load what it saves. A load rebuilds each
    /// change from the document and checks it, so the same is done here for the new ones. The order of marks is
    /// checked only by a whole load.
    fn check_since(&self, before: &[ChangeHash]) -> Outcome<()> {
        let (mut last_operation, mut has_marks) = (HashMap::new(), false);
        for change in self.inner.get_changes(before) {
            let previous = last_operation.insert(change.actor_id().clone(), change.max_op()).unwrap_or(0);
            let follows = |hash| {
                self.inner
                    .get_change_meta_by_hash(hash)
                    .is_some_and(|dependency| dependency.max_op < change.start_op().get())
            };
            if !has(&self.inner, &change.hash())
                || previous >= change.start_op().get()
                || !change.deps().iter().all(follows)
            {
                return refused("a change does not fit the changes that it depends on");
            }
            let mut columns = Budget::default();
            chunk::next(&mut Reader(change.raw_bytes()), &mut columns)?;
            has_marks |= columns.has_marks;
        }
        if has_marks { self.snapshot().map(drop) } else { Ok(()) }
    }

    /// The one change that a local edit has made, if it is one that `load` accepts.
    pub fn added_since(&self, before: &[ChangeHash]) -> Outcome<Vec<u8>> {
        self.check_limits()?;
        let Some(change) = self.inner.get_changes(before).pop() else { return Ok(Vec::new()) };
        if change.max_op() > OPERATIONS_MAX {
            return Err(chunk::too_many_operations());
        }
        chunk::next(&mut Reader(change.raw_bytes()), &mut Budget::default())?;
        Ok(change.raw_bytes().to_vec())
    }

    fn check_limits(&self) -> Outcome<()> {
        if self.inner.stats().num_ops > OPERATIONS_MAX {
            Err(chunk::too_many_operations())
        } else if self.waiting.len() > WAITING_MAX {
            Err(Failure::Limit(format!("more than {WAITING_MAX} changes would wait for their dependencies")))
        } else if self.inner.get_heads().len() > HEADS_MAX {
            Err(Failure::Limit(format!("it would have more than {HEADS_MAX} heads")))
        } else {
            Ok(())
        }
    }

    pub fn drop_waiting(&mut self) -> Outcome<()> {
        let saved = self.inner.save_with_options(SaveOptions { deflate: false, retain_orphans: false });
        self.inner = Automerge::load(&saved)?;
        self.waiting.clear();
        Ok(())
    }

    pub fn summary(&self) -> String {
        let stats = self.inner.stats();
        let mut missing = self.inner.get_missing_deps(&[]);
        missing.truncate(MISSING_SHOWN_MAX);
        format!(
            r#"{{"heads":[{}],"missing":[{}],"changes":{},"operations":{},"waiting":{}}}"#,
            json_list(&self.inner.get_heads()),
            json_list(&missing),
            stats.num_changes,
            stats.num_ops,
            self.waiting.len()
        )
    }

    pub fn changes_since(&self, hashes: &[u8]) -> Outcome<Vec<u8>> {
        let heads = known_heads(&self.inner, hashes)?;
        if heads.is_empty() {
            return Ok(self.inner.save());
        }
        let changes = self.inner.save_after(&heads);
        let whole = (changes.len() > CHANGES_BYTES_SMALL).then(|| self.inner.save());
        Ok(whole.filter(|whole| whole.len() < changes.len()).unwrap_or(changes))
    }

    pub fn snapshot(&self) -> Outcome<Vec<u8>> {
        let (saved, mut copy) = (self.inner.save(), Document::default());
        copy.load(&saved)?;
        if copy.inner.get_heads() != self.inner.get_heads() || copy.waiting != self.waiting {
            return refused("its snapshot does not load with the same heads");
        }
        Ok(saved)
    }
}
