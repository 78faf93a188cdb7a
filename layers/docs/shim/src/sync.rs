//! Automerge's sync protocol without a session: each answer depends only on one message and the document. A lost
//! message, or a peer that returns with less than it had, then leaves no wrong belief behind.

use automerge::Automerge;
use automerge::sync::{BloomFilter, ChunkList, Have, Message, MessageVersion, State, SyncDoc};

use crate::chunk::Reader;
use crate::document::known_heads;
use crate::{Outcome, refused};

const PROBES_MAX: u64 = 64;

fn decode(data: &[u8]) -> Outcome<Message> {
    let message = Message::decode(data)?;
    for have in &message.have {
        let bytes = have.bloom.to_bytes();
        let mut filter = Reader(&bytes);
        if !bytes.is_empty() && [filter.number()?, filter.number()?, filter.number()?][2] > PROBES_MAX {
            return refused("a Bloom filter has too many probes");
        }
    }
    Ok(message)
}

fn reply_to(document: &mut Automerge, message: Message) -> Outcome<Vec<u8>> {
    let mut state = State::new();
    document.receive_sync_message(&mut state, Message { changes: ChunkList::empty(), ..message })?;
    match document.generate_sync_message(&mut state) {
        Some(reply) => Ok(reply.encode()),
        None => refused("Automerge has no answer to this sync message"),
    }
}

pub fn changes(data: &[u8]) -> Outcome<Vec<u8>> {
    Ok(decode(data)?.changes.iter().collect::<Vec<_>>().concat())
}

pub fn answer(document: &mut Automerge, data: &[u8]) -> Outcome<Vec<u8>> {
    reply_to(document, decode(data)?)
}

pub fn offer(document: &mut Automerge, hashes: &[u8]) -> Outcome<Vec<u8>> {
    let heads = known_heads(document, hashes)?;
    let have = vec![Have { last_sync: heads.clone(), bloom: BloomFilter::default() }];
    let (changes, version) = (ChunkList::empty(), MessageVersion::V1);
    reply_to(document, Message { heads, need: Vec::new(), have, changes, flags: None, version })
}
