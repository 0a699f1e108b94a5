//! Arranges the panels of a page, and draws them.

use super::{
    layout::{self, Need},
    paint::Canvas,
    panel,
};
use crate::view::{Block, Page, Panel};

/// From this width on, two stacks of panels stand side by side.
const BESIDE_WIDTH: usize = 120;

pub(super) fn draw(canvas: &mut Canvas<'_>, page: Page<'_>) {
    let width = canvas.width();
    let height = canvas.height();
    let theme = canvas.theme;
    let blocks = fitted(page, width);
    let need_of = |one: &Panel<'_>, width| panel::need(one, width, height, theme);
    let needs_of = |panels: &[Panel<'_>], width| -> Vec<Need> {
        panels.iter().map(|one| need_of(one, width)).collect()
    };
    let need = |block: &Block<'_>| match block {
        Block::Panel(one) => need_of(one, width),
        Block::Beside { main, side } => {
            let left = main_width(width);
            Need::beside(&needs_of(main, left), &needs_of(side, width - left))
        }
    };
    let needs: Vec<Need> = blocks.iter().map(need).collect();
    stack(canvas, &blocks, &needs, |part, block| match block {
        Block::Panel(one) => panel::draw(part, one),
        Block::Beside { main, side } => {
            let mut left = main_width(width);
            let moved = layout::moved(&needs_of(main, left), &needs_of(side, left), part.height());
            let (staying, below) = side.split_at(side.len() - moved);
            if staying.is_empty() {
                left = width;
            }
            let first = Vec::from_iter(main.iter().chain(below));
            let second = Vec::from_iter(staying);
            for (panels, x, width) in [(first, 0, left), (second, left, width - left)] {
                let needs = Vec::from_iter(panels.iter().map(|one| need_of(one, width)));
                let mut column = part.part(x, 0, width, height);
                stack(&mut column, &panels, &needs, |part, one| panel::draw(part, one));
            }
        }
    });
}

/// Gives the whole width to all panels of a narrow page, and to those whose names would be cut in a
/// stack.
fn fitted(page: Page<'_>, width: usize) -> Page<'_> {
    let is_wide = |one: &Panel<'_>| panel::width(one) > main_width(width);
    let mut blocks = Vec::new();
    for block in page {
        match block {
            Block::Beside { main, side } if width < BESIDE_WIDTH => {
                blocks.extend(main.into_iter().chain(side).map(Block::Panel));
            }
            Block::Beside { mut main, side } => {
                if main.first().is_some_and(is_wide) {
                    blocks.push(main.remove(0).into());
                }
                let (below, main): (Vec<_>, Vec<_>) = main.into_iter().partition(is_wide);
                blocks.push(Block::Beside { main, side });
                blocks.extend(below.into_iter().map(Block::Panel));
            }
            block @ Block::Panel(_) => blocks.push(block),
        }
    }
    blocks
}

const fn main_width(width: usize) -> usize {
    width * 3 / 5
}

/// Draws items below each other.
fn stack<T>(
    canvas: &mut Canvas<'_>,
    items: &[T],
    needs: &[Need],
    draw: impl Fn(&mut Canvas<'_>, &T),
) {
    let width = canvas.width();
    let mut y = 0;
    for (item, height) in items.iter().zip(layout::heights(needs, canvas.height())) {
        if height > 0 {
            draw(&mut canvas.part(0, y, width, height), item);
        }
        y += height;
    }
}
