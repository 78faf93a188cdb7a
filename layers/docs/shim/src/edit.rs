//! Sets or removes one value, for programs that have no Automerge library.
//!
//! The input is a count and that many path segments, and then a value unless it is a removal. A value is a tag and its
//! content. Counts and sizes are LEB128, and numbers are text.

use automerge::transaction::{Transactable, Transaction};
use automerge::{ObjId, ObjType, Prop, ROOT, ReadDoc, ScalarValue, Value};

use crate::chunk::Reader;
use crate::document::Document;
use crate::{Outcome, diff, refused};

/// The crate's comparison of two texts takes quadratic time.
const COMPARED_BYTES_MAX: usize = 16 << 10;

/// A member of a map, an item of a list, or with `append` the list's end.
struct Place {
    parent: ObjId,
    key: Prop,
    append: bool,
}

fn text<'a>(input: &mut Reader<'a>) -> Outcome<&'a str> {
    Ok(std::str::from_utf8(input.prefixed()?)?)
}

impl Place {
    fn of(edit: &Transaction, parent: ObjId, segment: &str) -> Outcome<Place> {
        if edit.object_type(&parent)? != ObjType::List {
            return Ok(Place { parent, key: segment.into(), append: false });
        }
        let length = edit.length(&parent);
        match if segment == "-" { Ok(length) } else { segment.parse() } {
            Ok(index) if index <= length => Ok(Place { parent, key: index.into(), append: index == length }),
            _ => refused(format!("the path's `{segment:.64}` is neither `-` nor an index of a list of {length} items")),
        }
    }

    /// None if it is empty, and Some(None) if it holds a scalar.
    fn object(&self, edit: &Transaction) -> Outcome<Option<Option<(ObjType, ObjId)>>> {
        let found = if self.append { None } else { edit.get(&self.parent, self.key.clone())? };
        Ok(found.map(|(value, id)| if let Value::Object(kind) = value { Some((kind, id)) } else { None }))
    }

    fn put_object(&self, edit: &mut Transaction, kind: ObjType) -> Outcome<ObjId> {
        Ok(match self.key {
            Prop::Seq(index) if self.append => edit.insert_object(&self.parent, index, kind)?,
            _ => edit.put_object(&self.parent, self.key.clone(), kind)?,
        })
    }

    fn put(&self, edit: &mut Transaction, input: &mut Reader) -> Outcome<()> {
        let scalar = match input.take(1)?[0] {
            b'n' => ScalarValue::Null,
            b't' => true.into(),
            b'f' => false.into(),
            b'i' => ScalarValue::Int(text(input)?.parse()?),
            b'u' => ScalarValue::Uint(text(input)?.parse()?),
            b'd' => ScalarValue::F64(text(input)?.parse()?),
            b's' => return self.put_text(edit, text(input)?),
            b'[' => {
                let list = self.put_object(edit, ObjType::List)?;
                return (0..input.number()?).try_for_each(|_| Place::of(edit, list.clone(), "-")?.put(edit, input));
            }
            _ => {
                let map = self.put_object(edit, ObjType::Map)?;
                return (0..input.number()?)
                    .try_for_each(|_| Place::of(edit, map.clone(), text(input)?)?.put(edit, input));
            }
        };
        match self.key {
            Prop::Seq(index) if self.append => edit.insert(&self.parent, index, scalar)?,
            _ => edit.put(&self.parent, self.key.clone(), scalar)?,
        }
        Ok(())
    }

    /// Changes only what differs, so that concurrent edits of the same text merge.
    fn put_text(&self, edit: &mut Transaction, new: &str) -> Outcome<()> {
        let id = match self.object(edit)? {
            Some(Some((ObjType::Text, id))) => id,
            _ => self.put_object(edit, ObjType::Text)?,
        };
        let old = edit.text(&id)?;
        if old.is_empty() {
            return Ok(edit.splice_text(&id, 0, 0, new)?);
        }
        if old.len() + new.len() <= COMPARED_BYTES_MAX {
            return Ok(edit.update_text(&id, new)?);
        }
        let (old, new): (Vec<char>, Vec<char>) = (old.chars().collect(), new.chars().collect());
        for splice in diff::splices(&old, &new).into_iter().rev() {
            let inserted: String = new[splice.new].iter().collect();
            edit.splice_text(&id, splice.old.start, splice.old.len() as isize, &inserted)?;
        }
        Ok(())
    }
}

fn perform(edit: &mut Transaction, mut input: Reader) -> Outcome<()> {
    let path = (0..input.number()?).map(|_| text(&mut input)).collect::<Outcome<Vec<_>>>()?;
    let removal = input.0.is_empty();
    let mut place = Place::of(edit, ROOT, path[0])?;
    for step in path.windows(2) {
        let parent = match place.object(edit)? {
            None if removal => return Ok(()),
            None => place.put_object(edit, ObjType::Map)?,
            Some(Some((kind, id))) if kind != ObjType::Text => id,
            Some(_) => return refused(format!("the path's `{:.64}` is neither a map nor a list", step[0])),
        };
        place = Place::of(edit, parent, step[1])?;
    }
    if !removal {
        place.put(edit, &mut input)?;
    } else if place.object(edit)?.is_some() {
        edit.delete(&place.parent, place.key)?;
    }
    Ok(())
}

/// Returns the change, or nothing if the value was the same.
pub fn set(document: &mut Document, input: &[u8]) -> Outcome<Vec<u8>> {
    let before = document.inner.get_heads();
    document.touched = true;
    let mut edit = document.inner.transaction();
    perform(&mut edit, Reader(input))?;
    edit.commit();
    document.added_since(&before)
}
