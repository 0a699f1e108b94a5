//! What is where in a frame, for mouse clicks and for scrolling.

use std::borrow::Cow;

use ratatui::layout::Rect;
use walrus_admin_api::finding::Object;
use walrus_types::TimestampMs;

use crate::{place::Location, screen::Screen, source::Moment};

/// A table whose rows can be selected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableHit {
    /// The area of titles and rows.
    pub area: Rect,
    /// The first visible row.
    pub top: usize,
    pub rows: usize,
    /// The titles, each with its first column and the column after it.
    pub titles: Vec<(Cow<'static, str>, u16, u16)>,
}

/// A tab, or a screen of the current tab.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TabHit {
    pub area: Rect,
    pub screen: Screen,
}

/// A chart of an object, or of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChartHit {
    pub area: Rect,
    pub of: Option<Object>,
    /// The time that each column opens.
    pub moments: Vec<TimestampMs>,
    /// That of the highest column.
    pub peak: TimestampMs,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Hits {
    pub table: Option<TableHit>,
    pub tabs: Vec<TabHit>,
    pub charts: Vec<ChartHit>,
    pub topic_tabs: Vec<(Rect, Location)>,
    /// The position in the open record.
    pub scroll: Option<usize>,
    /// The width of its lines.
    pub record_cells: Option<usize>,
}

/// The target of a click.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hit {
    /// A row of a table.
    Row(usize),
    Title(Cow<'static, str>),
    Tab(Screen),
    Moment(Moment),
    TopicTab(Location),
}

impl Hits {
    /// Finds the target at a position of the frame.
    #[must_use]
    pub fn at(&self, column: u16, row: u16) -> Option<Hit> {
        if let Some(tab) = self.tabs.iter().find(|tab| tab.area.contains((column, row).into())) {
            return Some(Hit::Tab(tab.screen));
        }
        if let Some(chart) = self.charts.iter().find(|one| one.area.contains((column, row).into()))
        {
            let at = *chart.moments.get(usize::from(column - chart.area.x))?;
            return Some(Hit::Moment(Moment { of: chart.of.clone(), at }));
        }
        for (area, place) in &self.topic_tabs {
            if area.contains((column, row).into()) {
                return Some(Hit::TopicTab(place.clone()));
            }
        }
        let table =
            self.table.as_ref().filter(|table| table.area.contains((column, row).into()))?;
        if row == table.area.y {
            let title = table.titles.iter().find(|(_, from, to)| (*from..*to).contains(&column))?;
            return Some(Hit::Title(title.0.clone()));
        }
        let at = table.top + usize::from(row - table.area.y - 1);
        (at < table.rows).then_some(Hit::Row(at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_and_titles_are_where_they_are_drawn() {
        let table = TableHit {
            area: Rect::new(2, 5, 20, 4),
            top: 7,
            rows: 9,
            titles: vec![("ID".into(), 3, 6), ("STATE".into(), 7, 12)],
        };
        let hits = Hits { table: Some(table), ..Hits::default() };
        for ((column, row), expected) in [
            ((3, 5), Some(Hit::Title("ID".into()))),
            ((6, 5), None),
            ((11, 5), Some(Hit::Title("STATE".into()))),
            ((3, 6), Some(Hit::Row(7))),
            ((21, 7), Some(Hit::Row(8))),
            ((3, 8), None),
            ((22, 6), None),
            ((1, 6), None),
            ((3, 4), None),
        ] {
            assert_eq!(hits.at(column, row), expected, "{column} {row}");
        }
    }
}
