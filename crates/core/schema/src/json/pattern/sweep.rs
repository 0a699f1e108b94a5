//! Follows all paths through a program at once, so that each character of the text is read once.
//! Only a look-around reads characters again. The memory does not depend on the text.

use std::mem;

use super::{
    program::{Instruction, Program},
    text::{Direction, Text},
};
use crate::{budget::SCANNED_PER_STEP, fault::Fault};

pub(super) fn matches(program: &Program, mut text: Text<'_>) -> Result<bool, Fault> {
    let size = program.instructions.len();
    text.pay(size / SCANNED_PER_STEP)?;
    Sweep { program, text, visited: vec![0; size], round: 0 }.run(0, 0, Direction::Forward)
}

struct Sweep<'a> {
    program: &'a Program,
    text: Text<'a>,
    /// For each instruction, the last round that has reached it. A round handles one position.
    visited: Vec<usize>,
    round: usize,
}

impl Sweep<'_> {
    /// Whether a path leads from the address `start` to `Accept`.
    fn run(
        &mut self,
        start: usize,
        mut position: usize,
        direction: Direction,
    ) -> Result<bool, Fault> {
        // The two lists take about a step to allocate.
        self.text.pay(SCANNED_PER_STEP)?;
        let mut pending = vec![start];
        let mut advanced = Vec::new();
        loop {
            self.round += 1;
            let round = self.round;
            let next = self.text.read(position, direction);
            while let Some(address) = pending.pop() {
                if mem::replace(&mut self.visited[address], round) == round {
                    continue;
                }
                self.text.pay(1)?;
                match self.program.instructions[address] {
                    Instruction::Take(set) => {
                        if let Some(next) = next
                            && self.text.is_in(next.character, &self.program.sets[set])?
                        {
                            advanced.push(address + 1);
                        }
                    }
                    Instruction::Check(anchor) => {
                        if self.text.is_at(position, anchor) {
                            pending.push(address + 1);
                        }
                    }
                    Instruction::Fork(other) => pending.extend([other, address + 1]),
                    Instruction::Jump(target) => pending.push(target),
                    Instruction::Look { look, after } => {
                        if self.run(address + 1, position, look.direction)? != look.is_negated {
                            pending.push(after);
                        }
                    }
                    Instruction::Accept => return Ok(true),
                    Instruction::Register(_) => unreachable!("a sweep has no registers"),
                }
            }
            match next {
                Some(next) if !advanced.is_empty() => position = next.position,
                _ => return Ok(false),
            }
            mem::swap(&mut pending, &mut advanced);
        }
    }
}
