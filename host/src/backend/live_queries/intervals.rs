//! An interval tree, which finds the ranges that contain a key without a look at all others.
//!
//! The tree is a treap: its nodes are ordered by their lower ends, and form a heap by random
//! priorities. So its expected depth is logarithmic, whatever ranges the clients choose.

use std::cmp::Ordering;
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;

/// Ranges of keys, each with a value. Ranges with the same lower end must differ in their values.
pub(super) struct IntervalTree<K, V> {
    root: Link<K, V>,
    /// The priority of a node is the hash of its number. No result depends on it.
    priorities: RandomState,
    nodes_made: u64,
}

type Link<K, V> = Option<Box<Node<K, V>>>;

struct Node<K, V> {
    /// The lower end of the range, and its value.
    position: (K, V),
    end: K,
    /// The highest end in the subtree of this node.
    highest_end: K,
    priority: u64,
    left: Link<K, V>,
    right: Link<K, V>,
}

impl<K, V> Default for IntervalTree<K, V> {
    fn default() -> Self {
        Self { root: None, priorities: RandomState::new(), nodes_made: 0 }
    }
}

impl<K: Ord + Clone, V: Ord + Copy> IntervalTree<K, V> {
    pub fn insert(&mut self, Range { start, end }: Range<K>, value: V) {
        self.nodes_made += 1;
        let priority = self.priorities.hash_one(self.nodes_made);
        let (position, highest_end) = ((start, value), end.clone());
        let node = Box::new(Node { position, end, highest_end, priority, left: None, right: None });

        let (before, after) = split(self.root.take(), &node.position);
        self.root = join(join(before, Some(node)), after);
    }

    /// Removes the range with this lower end and value. Returns whether there was one.
    pub fn remove(&mut self, start: K, value: V) -> bool {
        remove(&mut self.root, &(start, value))
    }

    /// Adds the values of the ranges that contain a key to `found`, ordered by the lower ends.
    pub fn find(&self, key: &K, found: &mut Vec<V>) {
        find(self.root.as_deref(), key, found);
    }
}

impl<K: Ord + Clone, V> Node<K, V> {
    fn update_highest_end(&mut self) {
        let children = self.left.iter().chain(&self.right);
        let highest = children.map(|child| &child.highest_end).fold(&self.end, Ord::max);
        self.highest_end = highest.clone();
    }
}

/// Divides a tree into the nodes before a position, and all others.
fn split<K: Ord + Clone, V: Ord>(tree: Link<K, V>, position: &(K, V)) -> (Link<K, V>, Link<K, V>) {
    let Some(mut node) = tree else { return (None, None) };
    if node.position < *position {
        let (before, after) = split(node.right.take(), position);
        node.right = before;
        node.update_highest_end();
        (Some(node), after)
    } else {
        let (before, after) = split(node.left.take(), position);
        node.left = after;
        node.update_highest_end();
        (before, Some(node))
    }
}

/// Joins two trees. All nodes of the first one must come before those of the second.
fn join<K: Ord + Clone, V>(before: Link<K, V>, after: Link<K, V>) -> Link<K, V> {
    let mut root = match (before, after) {
        (None, tree) | (tree, None) => return tree,
        (Some(mut before), Some(after)) if before.priority > after.priority => {
            before.right = join(before.right.take(), Some(after));
            before
        }
        (before, Some(mut after)) => {
            after.left = join(before, after.left.take());
            after
        }
    };
    root.update_highest_end();
    Some(root)
}

fn remove<K: Ord + Clone, V: Ord>(tree: &mut Link<K, V>, position: &(K, V)) -> bool {
    let Some(node) = tree else { return false };
    let was_there = match position.cmp(&node.position) {
        Ordering::Less => remove(&mut node.left, position),
        Ordering::Greater => remove(&mut node.right, position),
        Ordering::Equal => {
            let children = join(node.left.take(), node.right.take());
            *tree = children;
            return true;
        }
    };
    node.update_highest_end();
    was_there
}

fn find<K: Ord, V: Copy>(tree: Option<&Node<K, V>>, key: &K, found: &mut Vec<V>) {
    let Some(node) = tree.filter(|node| *key < node.highest_end) else { return };
    find(node.left.as_deref(), key, found);

    let (start, value) = &node.position;
    if start <= key {
        if *key < node.end {
            found.push(*value);
        }
        find(node.right.as_deref(), key, found);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    thread_local! {
        static COMPARISONS: Cell<u32> = const { Cell::new(0) };
    }

    /// A key that counts its comparisons.
    #[derive(Clone, PartialEq, Eq)]
    struct CountedKey(u32);

    impl Ord for CountedKey {
        fn cmp(&self, other: &Self) -> Ordering {
            COMPARISONS.set(COMPARISONS.get() + 1);
            self.0.cmp(&other.0)
        }
    }

    impl PartialOrd for CountedKey {
        fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
            Some(self.cmp(other))
        }
    }

    #[test]
    fn a_key_is_compared_with_few_of_many_ranges() {
        const RANGES: u32 = 20_000;
        let mut tree = IntervalTree::<CountedKey, u32>::default();
        for number in 0..RANGES {
            tree.insert(CountedKey(number * 10)..CountedKey(number * 10 + 5), number);
        }
        let search = |key: u32| {
            let mut found = Vec::new();
            COMPARISONS.set(0);
            tree.find(&CountedKey(key), &mut found);
            (found, COMPARISONS.get())
        };

        assert_eq!(search(RANGES * 10), (vec![], 1), "a new key lies above all ranges");
        for number in (0..RANGES).step_by(97) {
            let [(hit, for_hit), (miss, for_miss)] = [4, 5].map(|at| search(number * 10 + at));
            assert_eq!((hit, miss), (vec![number], vec![]));

            // A level takes at most four comparisons, and the expected depth is 20.
            assert!(for_hit.max(for_miss) < 400, "{for_hit} and {for_miss} comparisons");
        }
    }
}
