//! Tables without borders. Columns are aligned by the visible width of their cells.

use console::measure_text_width;

use super::surface::{Surface, Tone};
use super::text::pad;
use crate::wrap::wrap;

/// Rows under a header.
#[derive(Debug, Clone)]
pub struct Table<'a> {
    header: Vec<&'a str>,
    right: Vec<bool>,
    rows: Vec<Vec<Cell>>,
    optional: Vec<&'a str>,
}

const GAP: &str = "  ";

struct Column {
    number: usize,
    width: usize,
}

/// The width of a line with these columns.
fn width_of(columns: &[Column]) -> usize {
    columns.iter().map(|column| column.width + GAP.len()).sum::<usize>().saturating_sub(GAP.len())
}

/// A cell of a table: its text and its colour.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cell {
    text: String,
    tone: Option<Tone>,
}

impl Cell {
    /// A cell in the colour for this tone. `text` is cleaned, because it may come from a host.
    pub fn new(text: impl AsRef<str>, tone: Tone) -> Self {
        Self { text: super::text::clean(text.as_ref()), tone: Some(tone) }
    }

    /// Its text in its colour, in lines of this width.
    fn parts(&self, width: usize, surface: &Surface) -> Vec<String> {
        let paint = |part: String| self.tone.map_or_else(|| part.clone(), |tone| surface.paint(tone, &part));
        wrap(&self.text, width).into_iter().map(paint).collect()
    }
}

impl<T: AsRef<str>> From<T> for Cell {
    fn from(text: T) -> Self {
        Self { text: super::text::clean(text.as_ref()), tone: None }
    }
}

impl<'a> Table<'a> {
    /// A table with these columns. If a name ends in `>`, its column is aligned to the right.
    pub fn new(header: &[&'a str]) -> Self {
        let right = header.iter().map(|name| name.ends_with('>')).collect();
        Self {
            header: header.iter().map(|name| name.trim_end_matches('>')).collect(),
            right,
            rows: vec![],
            optional: vec![],
        }
    }

    /// Adds a row. Missing cells stay empty.
    pub fn row(&mut self, cells: Vec<Cell>) {
        self.rows.push(cells);
    }

    /// Lets a narrow terminal do without these columns, the first one first. `--verbose` shows all.
    #[must_use]
    pub fn with_optional(self, columns: &[&'a str]) -> Self {
        Self { optional: columns.to_vec(), ..self }
    }

    /// The lines of the table, with the header first. Columns that are empty in all rows are left out.
    /// If even its longest words are too wide for the terminal, each cell gets a line of its own.
    pub fn render(&self, surface: &Surface) -> String {
        let columns = self.columns(surface);
        // A record has two columns itself, so it is narrower only than a table with more.
        let is_record_narrower = columns.len() > 2;
        if is_record_narrower && surface.width.is_some_and(|room| width_of(&columns) > room) {
            return Vec::from_iter(self.rows.iter().map(|row| self.record(row, surface))).join("\n");
        }
        let header: Vec<Cell> = self.header.iter().map(|name| Cell::new(name, Tone::Dim)).collect();
        let rows = std::iter::once(&header).chain(&self.rows);
        rows.flat_map(|row| self.lines(row, &columns, surface)).collect::<Vec<_>>().join("\n")
    }

    /// The columns that are shown. A terminal would break a longer line in the middle of a word.
    fn columns(&self, surface: &Surface) -> Vec<Column> {
        let column = |number| Some(Column { number, width: self.width(number)? });
        let mut columns = Vec::from_iter((0..self.header.len()).filter_map(column));
        let Some(room) = surface.width else { return columns };
        let excess = |columns: &[Column]| width_of(columns).saturating_sub(room);
        for name in &self.optional {
            if !surface.verbose && excess(&columns) > 0 {
                columns.retain(|column| self.header[column.number] != *name);
            }
        }
        let least = Vec::from_iter((0..self.header.len()).map(|number| self.longest_word(number)));
        for _ in 0..excess(&columns) {
            let can_shrink = columns.iter_mut().filter(|column| column.width > least[column.number]);
            let Some(widest) = can_shrink.max_by_key(|column| column.width) else { break };
            widest.width -= 1;
        }
        columns
    }

    /// The first cell of a row, and below it the others with the names of their columns.
    fn record(&self, row: &[Cell], surface: &Surface) -> String {
        let name_width = self.header.iter().map(|name| measure_text_width(name)).max().unwrap_or_default();
        let room = surface.width.unwrap_or(usize::MAX).saturating_sub(name_width + 2 * GAP.len());
        let mut cells = self.header.iter().zip(row).filter(|(_, cell)| !cell.text.is_empty());
        let Some((_, title)) = cells.next() else { return String::new() };
        let mut lines = vec![surface.paint(title.tone.unwrap_or(Tone::Strong), &title.text)];
        for (name, cell) in cells {
            for (number, part) in cell.parts(room, surface).iter().enumerate() {
                let name = surface.paint(Tone::Dim, if number == 0 { name } else { "" });
                lines.push(format!("{GAP}{}{GAP}{part}", pad(&name, name_width)));
            }
        }
        lines.join("\n")
    }

    /// A row has several lines if a cell is wider than its column.
    fn lines(&self, row: &[Cell], columns: &[Column], surface: &Surface) -> Vec<String> {
        let parts_of = |&Column { number, width }: &Column| {
            row.get(number).map(|cell| cell.parts(width, surface)).unwrap_or_default()
        };
        let cells = Vec::from_iter(columns.iter().map(parts_of));
        let line = |at: usize| {
            let parts = columns.iter().zip(&cells).map(|(&Column { number, width }, parts)| {
                let part = parts.get(at).map_or("", String::as_str);
                let missing = width.saturating_sub(measure_text_width(part));
                if self.right[number] { " ".repeat(missing) + part } else { pad(part, width) }
            });
            parts.collect::<Vec<_>>().join(GAP).trim_end().to_owned()
        };
        (0..cells.iter().map(Vec::len).max().unwrap_or(0)).map(line).collect()
    }

    fn longest_word(&self, column: usize) -> usize {
        let cells = self.rows.iter().filter_map(|row| row.get(column));
        let words = cells.flat_map(|cell| cell.text.split(' ')).chain([self.header[column]]);
        words.map(measure_text_width).max().unwrap_or(0)
    }

    /// The width of a column. None if it is empty in all rows.
    fn width(&self, column: usize) -> Option<usize> {
        let cells = self.rows.iter().filter_map(|row| row.get(column));
        let widest = cells.map(|cell| measure_text_width(&cell.text)).max().filter(|width| *width > 0)?;
        Some(widest.max(measure_text_width(self.header[column])))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_aligned_and_empty_ones_left_out() {
        let mut table = Table::new(&["node", "labels", "time>"]);
        table.row(vec!["n1".into(), "".into(), "14.2s".into()]);
        table.row(vec!["日本".into(), "".into(), "1m 02s".into()]);
        table.row(vec![Cell::new("a\u{1b}[1mb", Tone::Bad)]);
        insta::assert_snapshot!(table.render(&Surface::PLAIN),);
    }

    #[test]
    fn a_narrow_terminal_loses_optional_columns_and_then_wraps_between_words() {
        let mut table = Table::new(&["node", "arch", "error"]).with_optional(&["arch"]);
        table.row(vec!["n1".into(), "x86_64".into(), "no such image".into()]);
        let on = |width, verbose| table.render(&Surface { width: Some(width), verbose, ..Surface::PLAIN });
        assert_eq!(on(27, false), "node  arch    error\nn1    x86_64  no such image");
        assert_eq!(on(26, false), "node  error\nn1    no such image");
        assert_eq!(on(26, true), "node  arch    error\nn1    x86_64  no such\n              image");
        assert_eq!(on(3, false), "node  error\nn1    no\n      such\n      image");
    }

    #[test]
    fn a_table_whose_words_do_not_fit_has_a_line_for_each_cell() {
        let mut table = Table::new(&["service", "image", "tag", "note"]);
        table.row(vec!["web".into(), "nginx:1.27".into(), "".into(), "it has a newer tag".into()]);
        table.row(vec!["db".into(), "postgres:16".into(), "17".into()]);
        let records = [
            "web",
            "  image    nginx:1.27",
            "  note     it has a",
            "           newer tag",
            "db",
            "  image    postgres:16",
            "  tag      17",
        ];
        assert_eq!(table.render(&Surface { width: Some(22), ..Surface::PLAIN }), records.join("\n"));
    }

    #[test]
    fn colours_do_not_move_columns() {
        let mut table = Table::new(&["node", "state"]);
        table.row(vec![Cell::new("n1", Tone::Bad), "ready".into()]);
        let coloured = table.render(&Surface { colour: true, ..Surface::PLAIN });
        assert_eq!(anstream::adapter::strip_str(&coloured).to_string(), table.render(&Surface::PLAIN));
    }

    #[test]
    fn a_table_without_rows_is_empty() {
        assert_eq!(Table::new(&["node"]).render(&Surface::PLAIN), "");
    }
}
