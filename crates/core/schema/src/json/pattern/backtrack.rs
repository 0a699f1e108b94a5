//! Tries the paths through a program one after the other, in the order that ECMA 262 prescribes.
//! The number of paths can be exponential, so the budget may end the search.

use std::mem;

use super::{
    program::{Instruction, Loop, Operation, Program},
    syntax::Look,
    text::{Direction, Text},
};
use crate::fault::Fault;

/// The entries of the trail, which take 24 bytes each.
const TRAIL_MAX: usize = 1 << 20;

pub(super) fn matches(program: &Program, mut text: Text<'_>) -> Result<bool, Fault> {
    text.pay(program.registers)?;
    let registers = vec![None; program.registers];
    let mut search = Search { program, text, registers, trail: Vec::new() };
    search.run(PathState { address: 0, position: 0 }, Direction::Forward)
}

/// How far a path has come in the program and in the text.
#[derive(Clone, Copy)]
struct PathState {
    address: usize,
    position: usize,
}

impl PathState {
    fn at(self, address: usize) -> Self {
        Self { address, ..self }
    }
}

/// What is done when a path fails.
enum Undo {
    Retry(PathState),
    Restore { register: usize, value: Option<usize> },
}

struct Search<'a> {
    program: &'a Program,
    text: Text<'a>,
    registers: Vec<Option<usize>>,
    trail: Vec<Undo>,
}

impl Search<'_> {
    /// Whether a path leads from `place` to `Accept`. If none does, the registers are unchanged.
    fn run(&mut self, mut place: PathState, direction: Direction) -> Result<bool, Fault> {
        let trail_start = self.trail.len();
        loop {
            self.text.pay(1)?;
            let next = place.at(place.address + 1);
            let reached = match self.program.instructions[place.address] {
                Instruction::Take(set) => match self.text.read(place.position, direction) {
                    Some(read) if self.text.is_in(read.character, &self.program.sets[set])? => {
                        Some(PathState { position: read.position, ..next })
                    }
                    _ => None,
                },
                Instruction::Check(anchor) => {
                    self.text.is_at(place.position, anchor).then_some(next)
                }
                Instruction::Fork(other) => {
                    self.remember(Undo::Retry(place.at(other)))?;
                    Some(next)
                }
                Instruction::Jump(target) => Some(place.at(target)),
                Instruction::Look { look, after } => {
                    self.look(look, next)?.then(|| place.at(after))
                }
                Instruction::Accept => return Ok(true),
                Instruction::Register(operation) => self.operate(operation, next, direction)?,
            };
            match reached.or_else(|| self.back_up(trail_start)) {
                Some(reached) => place = reached,
                None => return Ok(false),
            }
        }
    }

    /// A look-around keeps what it has captured, but its other paths are never tried.
    fn look(&mut self, look: Look, body: PathState) -> Result<bool, Fault> {
        let trail_start = self.trail.len();
        let is_found = self.run(body, look.direction)?;
        let added = self.trail.split_off(trail_start);
        self.text.pay(added.len())?;
        self.trail.extend(added.into_iter().filter(|undo| matches!(undo, Undo::Restore { .. })));
        Ok(is_found != look.is_negated)
    }

    /// Returns where the path continues, or `None` if it fails. `next` is the following instruction.
    fn operate(
        &mut self,
        operation: Operation,
        next: PathState,
        direction: Direction,
    ) -> Result<Option<PathState>, Fault> {
        let loops = &self.program.loops;
        match operation {
            Operation::Mark(register) => self.write(register, Some(next.position))?,
            Operation::BackReference { group, case } => {
                // A group that has captured nothing counts as empty.
                let captured = match self.registers[2 * group..] {
                    [Some(start), Some(end), ..] => self.text.between(start, end),
                    _ => "",
                };
                let end = self.text.read_again(captured, next.position, direction, case)?;
                return Ok(end.map(|position| PathState { position, ..next }));
            }
            Operation::EnterLoop(index) => self.write(loops[index].rounds, None)?,
            Operation::ChooseRound(index) => {
                return self.choose_round(&loops[index], next).map(Some);
            }
            Operation::BeginRound(index) => {
                self.write(loops[index].round_start, Some(next.position))?;
                self.text.pay(loops[index].captures.len())?;
                for register in loops[index].captures.clone() {
                    self.write(register, None)?;
                }
            }
            Operation::EndRound(index) => {
                let repeated = &loops[index];
                let rounds = self.registers[repeated.rounds].unwrap_or(0);
                let is_empty = self.registers[repeated.round_start] == Some(next.position);
                // An optional round must read something, or the loop would never end.
                if is_empty && rounds >= repeated.count.min {
                    return Ok(None);
                }
                self.write(repeated.rounds, Some(rounds + 1))?;
                return Ok(Some(next.at(repeated.head)));
            }
        }
        Ok(Some(next))
    }

    fn choose_round(&mut self, repeated: &Loop, round: PathState) -> Result<PathState, Fault> {
        let rounds = self.registers[repeated.rounds].unwrap_or(0);
        let exit = round.at(repeated.exit);
        if rounds < repeated.count.min {
            Ok(round)
        } else if Some(rounds) == repeated.count.max {
            Ok(exit)
        } else if repeated.count.is_greedy {
            self.remember(Undo::Retry(exit))?;
            Ok(round)
        } else {
            self.remember(Undo::Retry(round))?;
            Ok(exit)
        }
    }

    fn write(&mut self, register: usize, value: Option<usize>) -> Result<(), Fault> {
        let old = mem::replace(&mut self.registers[register], value);
        if old == value { Ok(()) } else { self.remember(Undo::Restore { register, value: old }) }
    }

    fn remember(&mut self, undo: Undo) -> Result<(), Fault> {
        if self.trail.len() == TRAIL_MAX {
            let why = format_args!("a pattern exceeds the limit of {TRAIL_MAX} open alternatives");
            return Err(self.text.budget.abort(why));
        }
        self.trail.push(undo);
        Ok(())
    }

    /// Returns to the latest path that is still to be tried, but not beyond `trail_start`.
    fn back_up(&mut self, trail_start: usize) -> Option<PathState> {
        while self.trail.len() > trail_start {
            match self.trail.pop()? {
                Undo::Retry(place) => return Some(place),
                Undo::Restore { register, value } => self.registers[register] = value,
            }
        }
        None
    }
}
