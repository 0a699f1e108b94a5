//! Translates the tree of a pattern into instructions. An *address* is the index of an instruction.

use std::ops::Range;

use super::{
    sets::Set,
    syntax::{Count, Look, Term, Tree},
    text::{Anchor, Case, Direction},
};

#[derive(Debug)]
pub(super) struct Program {
    pub(super) method: Method,
    pub(super) instructions: Vec<Instruction>,
    pub(super) sets: Vec<Set>,
    pub(super) loops: Vec<Loop>,
    /// The number of registers. Each group has two for its start and its end, and the loops follow.
    pub(super) registers: usize,
}

/// How a program is run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Method {
    /// The program has no registers: `a{3}` is written as `aaa`, and nothing is captured.
    Sweep,
    /// The pattern has a back-reference, or counts that are too large for copies.
    Backtrack,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Instruction {
    /// Reads one character of the set with this index.
    Take(usize),
    Check(Anchor),
    /// Continues with the next instruction, or else at this address.
    Fork(usize),
    Jump(usize),
    /// The body follows, and ends with `Accept`.
    Look {
        look: Look,
        after: usize,
    },
    Accept,
    /// Only [`Method::Backtrack`] has these.
    Register(Operation),
}

impl Instruction {
    fn target_mut(&mut self) -> Option<&mut usize> {
        match self {
            Self::Fork(target) | Self::Jump(target) | Self::Look { after: target, .. } => {
                Some(target)
            }
            Self::Take(_) | Self::Check(_) | Self::Accept | Self::Register(_) => None,
        }
    }
}

/// An instruction that reads or writes registers. A loop is given by its index.
#[derive(Debug, Clone, Copy)]
pub(super) enum Operation {
    /// Writes the position into this register.
    Mark(usize),
    BackReference {
        group: usize,
        case: Case,
    },
    EnterLoop(usize),
    /// Decides between another round, which follows, and the exit.
    ChooseRound(usize),
    BeginRound(usize),
    EndRound(usize),
}

/// A repetition whose rounds are counted.
#[derive(Debug)]
pub(super) struct Loop {
    pub(super) count: Count,
    /// The register with the number of finished rounds.
    pub(super) rounds: usize,
    /// The register with the position at which the current round began.
    pub(super) round_start: usize,
    /// The registers of the groups inside the loop.
    pub(super) captures: Range<usize>,
    /// The address of `ChooseRound`.
    pub(super) head: usize,
    pub(super) exit: usize,
}

impl Program {
    /// Chooses [`Method::Sweep`] if that takes at most `size_max` instructions.
    pub(super) fn new(tree: Tree, size_max: usize) -> Self {
        let can_sweep = size_with_copies(&tree.root).is_some_and(|size| size <= size_max);
        let mut program = Self {
            method: if can_sweep { Method::Sweep } else { Method::Backtrack },
            instructions: Vec::new(),
            sets: tree.sets,
            loops: Vec::new(),
            registers: 2 * tree.groups,
        };
        if !is_anchored(&tree.root) {
            program.add_search();
        }
        program.add(&tree.root, Direction::Forward);
        program.push(Instruction::Accept);
        program.instructions.shrink_to_fit();
        program
    }

    /// Lets the match begin at any position.
    fn add_search(&mut self) {
        self.sets.push(Set::everything());
        let head = self.push(Instruction::Fork(0));
        let found = self.push(Instruction::Jump(0));
        self.point_here(head);
        self.push(Instruction::Take(self.sets.len() - 1));
        self.push(Instruction::Jump(head));
        self.point_here(found);
    }

    fn add(&mut self, term: &Term, direction: Direction) {
        match term {
            Term::Set(set) => {
                self.push(Instruction::Take(*set));
            }
            Term::Anchor(anchor) => {
                self.push(Instruction::Check(*anchor));
            }
            Term::Sequence(terms) => {
                let mut in_order = Vec::from_iter(terms);
                if direction == Direction::Backward {
                    in_order.reverse();
                }
                for term in in_order {
                    self.add(term, direction);
                }
            }
            Term::Choice(alternatives) => self.add_choice(alternatives, direction),
            Term::Capture { body, .. } if self.method == Method::Sweep => self.add(body, direction),
            Term::Capture { group, body } => {
                let is_backward = direction == Direction::Backward;
                self.operate(Operation::Mark(2 * group + usize::from(is_backward)));
                self.add(body, direction);
                self.operate(Operation::Mark(2 * group + usize::from(!is_backward)));
            }
            Term::BackReference { group, case } => {
                self.operate(Operation::BackReference { group: *group, case: *case });
            }
            Term::Look { look, body } => {
                let start = self.push(Instruction::Look { look: *look, after: 0 });
                self.add(body, look.direction);
                self.push(Instruction::Accept);
                self.point_here(start);
            }
            Term::Repeat { count, groups, body } => match self.method {
                Method::Sweep => self.add_copies(*count, body, direction),
                Method::Backtrack => self.add_loop(*count, groups, body, direction),
            },
        }
    }

    fn add_choice(&mut self, alternatives: &[Term], direction: Direction) {
        let Some((last, others)) = alternatives.split_last() else { return };
        let mut exits = Vec::new();
        for alternative in others {
            let fork = self.push(Instruction::Fork(0));
            self.add(alternative, direction);
            exits.push(self.push(Instruction::Jump(0)));
            self.point_here(fork);
        }
        self.add(last, direction);
        for exit in exits {
            self.point_here(exit);
        }
    }

    /// Greed is ignored, because without back-references it cannot change whether a text matches.
    fn add_copies(&mut self, count: Count, body: &Term, direction: Direction) {
        let mut exits = Vec::new();
        let mut last_copy = 0;
        let mut body_size = 0;
        for round in 0..copies(count) {
            if round >= count.min {
                exits.push(self.push(Instruction::Fork(0)));
            }
            let start = self.instructions.len();
            // The body is translated once, because it can have many terms without instructions.
            if round == 0 {
                self.add(body, direction);
                body_size = self.instructions.len() - start;
            } else {
                self.add_again(last_copy..last_copy + body_size);
            }
            last_copy = start;
            if body_size == 0 {
                break;
            }
        }
        if count.max.is_none() {
            self.push(Instruction::Fork(last_copy));
        }
        for exit in exits {
            self.point_here(exit);
        }
    }

    /// Appends the instructions of a whole term again. Its jumps lead no further than to its end.
    fn add_again(&mut self, addresses: Range<usize>) {
        let distance = self.instructions.len() - addresses.start;
        for address in addresses {
            let mut instruction = self.instructions[address];
            if let Some(target) = instruction.target_mut() {
                *target += distance;
            }
            self.instructions.push(instruction);
        }
    }

    fn add_loop(&mut self, count: Count, groups: &Range<usize>, body: &Term, direction: Direction) {
        let index = self.loops.len();
        self.operate(Operation::EnterLoop(index));
        self.loops.push(Loop {
            count,
            rounds: self.registers,
            round_start: self.registers + 1,
            captures: 2 * groups.start..2 * groups.end,
            head: self.instructions.len(),
            exit: 0,
        });
        self.registers += 2;
        self.operate(Operation::ChooseRound(index));
        self.operate(Operation::BeginRound(index));
        self.add(body, direction);
        self.operate(Operation::EndRound(index));
        self.loops[index].exit = self.instructions.len();
    }

    fn operate(&mut self, operation: Operation) {
        self.push(Instruction::Register(operation));
    }

    /// Returns the address of `instruction`.
    fn push(&mut self, instruction: Instruction) -> usize {
        self.instructions.push(instruction);
        self.instructions.len() - 1
    }

    /// Makes the instruction at `address` lead to the one that is added next.
    fn point_here(&mut self, address: usize) {
        let here = self.instructions.len();
        if let Some(target) = self.instructions[address].target_mut() {
            *target = here;
        }
    }
}

/// How often [`Method::Sweep`] writes a repeated term. Without a maximum, the last copy is a loop.
fn copies(count: Count) -> usize {
    count.max.unwrap_or(count.min.max(1))
}

/// An upper bound for the instructions of `term` under [`Method::Sweep`], if it can be run so.
fn size_with_copies(term: &Term) -> Option<usize> {
    let sum = |terms: &[Term]| {
        terms.iter().try_fold(0, |sum: usize, term| sum.checked_add(size_with_copies(term)?))
    };
    match term {
        Term::Set(_) | Term::Anchor(_) => Some(1),
        Term::Sequence(terms) => sum(terms),
        Term::Choice(terms) => sum(terms)?.checked_add(2 * terms.len().saturating_sub(1)),
        Term::Capture { body, .. } => size_with_copies(body),
        Term::BackReference { .. } => None,
        Term::Look { body, .. } => size_with_copies(body)?.checked_add(2),
        Term::Repeat { count, body, .. } => {
            size_with_copies(body)?.checked_add(1)?.checked_mul(copies(*count))?.checked_add(1)
        }
    }
}

/// Whether `term` can match only at the start of the text.
fn is_anchored(term: &Term) -> bool {
    match term {
        Term::Anchor(Anchor::Start) => true,
        Term::Sequence(terms) => terms.first().is_some_and(is_anchored),
        Term::Choice(alternatives) => alternatives.iter().all(is_anchored),
        Term::Capture { body, .. } => is_anchored(body),
        _ => false,
    }
}
