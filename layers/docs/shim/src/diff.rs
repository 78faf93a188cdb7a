//! The differences between two long texts, in about linear time.
//!
//! Myers's algorithm ("An O(ND) Difference Algorithm", 1986) finds a few edits exactly. With more, the texts are first
//! aligned at passages that occur once in each, as in a patience diff, and the gaps are compared.

use std::collections::HashMap;
use std::ops::Range;

const EDITS_MAX: usize = 256;
const PASSAGE_CHARS: usize = 16;

/// A position in the old text, and one in the new.
type Point = (usize, usize);

/// Replaces a part of the old text with a part of the new.
pub struct Splice {
    pub old: Range<usize>,
    pub new: Range<usize>,
}

/// The points before and after each of at most EDITS_MAX edits that get furthest, and the point that they get to.
fn furthest_path(old: &[char], new: &[char], start: Point) -> (Vec<(Point, Point)>, Point) {
    let slide = |(x, y): Point| {
        let same = old[x..].iter().zip(&new[y..]).take_while(|(a, b)| a == b).count();
        (x + same, y + same)
    };
    // A round has the furthest point for each number of deletions. This is the best edit that extends one.
    let step = |round: &[Option<Point>], deletions: usize| {
        let at = |index: usize| round.get(index).copied().flatten();
        let insertion = at(deletions).filter(|p| p.1 < new.len()).map(|p| (p, (p.0, p.1 + 1)));
        let deletion = deletions.checked_sub(1).and_then(at).filter(|p| p.0 < old.len()).map(|p| (p, (p.0 + 1, p.1)));
        deletion.into_iter().chain(insertion).max_by_key(|edit| edit.1)
    };
    let (mut earlier, mut last) = (Vec::new(), vec![Some(slide(start))]);
    while earlier.len() < EDITS_MAX && !last.contains(&Some((old.len(), new.len()))) {
        let next = (0..=last.len()).map(|deletions| step(&last, deletions).map(|edit| slide(edit.1))).collect();
        earlier.push(std::mem::replace(&mut last, next));
    }
    let points = last.iter().enumerate().filter_map(|(index, point)| Some((index, (*point)?)));
    let (mut deletions, reached) = points.max_by_key(|(_, (x, y))| x + y).expect("a path is not at the end");
    let mut edits = Vec::new();
    for round in earlier.iter().rev() {
        let (from, to) = step(round, deletions).expect("the point was reached");
        deletions -= to.0 - from.0;
        edits.push((from, to));
    }
    edits.reverse();
    (edits, reached)
}

/// The longest sequence of passages that occur once in each text, and in the same order.
fn anchors(old: &[char], new: &[char]) -> Vec<Point> {
    let mut seen: HashMap<&[char], [(u32, usize); 2]> =
        old.chunks_exact(PASSAGE_CHARS).map(|passage| (passage, [(0, 0); 2])).collect();
    for (side, text) in [old, new].into_iter().enumerate() {
        for (at, passage) in text.windows(PASSAGE_CHARS).enumerate() {
            if let Some(found) = seen.get_mut(passage) {
                found[side] = (found[side].0 + 1, at);
            }
        }
    }
    let mut points: Vec<Point> = seen.values().filter(|[a, b]| a.0 == 1 && b.0 == 1).map(|[a, b]| (a.1, b.1)).collect();
    points.sort_unstable();
    let (mut tails, mut previous) = (Vec::<usize>::new(), Vec::new());
    for (index, point) in points.iter().enumerate() {
        let length = tails.partition_point(|&tail| points[tail].1 < point.1);
        previous.push(tails[..length].last().copied());
        match tails.get_mut(length) {
            Some(tail) => *tail = index,
            None => tails.push(index),
        }
    }
    let chain: Vec<usize> = std::iter::successors(tails.last().copied(), |&index| previous[index]).collect();
    chain.iter().rev().map(|&index| points[index]).collect()
}

fn add(splices: &mut Vec<Splice>, from: Point, to: Point) {
    match splices.last_mut() {
        Some(last) if (last.old.end, last.new.end) == from => (last.old.end, last.new.end) = to,
        _ => splices.push(Splice { old: from.0..to.0, new: from.1..to.1 }),
    }
}

/// Compares from `at` to the ends. Once the texts differ more than they agree, the rest is replaced.
fn compare_gap(old: &[char], new: &[char], mut at: Point, splices: &mut Vec<Splice>) {
    let same = old[at.0..].iter().rev().zip(new[at.1..].iter().rev()).take_while(|(a, b)| a == b).count();
    let end = (old.len() - same, new.len() - same);
    while at != end {
        let (edits, reached) = furthest_path(&old[..end.0], &new[..end.1], at);
        if reached != end && reached.0 + reached.1 < at.0 + at.1 + 3 * EDITS_MAX {
            return add(splices, edits[0].0, end);
        }
        edits.into_iter().for_each(|(from, to)| add(splices, from, to));
        at = reached;
    }
}

/// In ascending order.
pub fn splices(old: &[char], new: &[char]) -> Vec<Splice> {
    let (mut at, end) = ((0, 0), (old.len(), new.len()));
    let stops = if furthest_path(old, new, at).1 == end { Vec::new() } else { anchors(old, new) };
    let mut splices = Vec::new();
    for stop in stops.into_iter().chain([end]) {
        compare_gap(&old[..stop.0], &new[..stop.1], at, &mut splices);
        at = stop;
    }
    splices
}
