//! Shortens two long values to the words in which they differ.

use super::surface::Surface;

/// Values up to this length are shown whole.
const SHORT: usize = 80;

/// How many equal words stay on each side of a difference.
const CONTEXT: usize = 1;

/// Both values without their common start and end. `-v` shows them whole.
pub(super) fn excerpts(before: &str, after: &str, surface: &Surface) -> [String; 2] {
    if surface.verbose || before.len().max(after.len()) <= SHORT || before == after {
        return [before.to_owned(), after.to_owned()];
    }
    let old = Vec::from_iter(before.split(' '));
    let new = Vec::from_iter(after.split(' '));
    let start = equal(old.iter(), new.iter());
    let end = equal(old[start..].iter().rev(), new[start..].iter().rev());
    let gap = surface.symbols().ellipsis;
    [old, new].map(|mut words| {
        if end > CONTEXT {
            words.splice(words.len() - end + CONTEXT.., [gap]);
        }
        if start > CONTEXT {
            words.splice(..start - CONTEXT, [gap]);
        }
        words.join(" ")
    })
}

fn equal<I: Iterator<Item: PartialEq>>(old: I, new: I) -> usize {
    old.zip(new).take_while(|(old, new)| old == new).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_changed_argument_of_many_is_shown_with_its_neighbours() {
        let surface = Surface { unicode: true, ..Surface::PLAIN };
        let many = ["--same"; 20].join(" ");
        let with = |word| format!("{many} {word} {many}");
        let wanted = ["… --same --a --same …", "… --same --b --same …"];
        assert_eq!(excerpts(&with("--a"), &with("--b"), &surface), wanted);
        assert_eq!(excerpts(&many, &format!("{many} --same"), &surface), ["… --same", "… --same --same"]);
        assert_eq!(excerpts("a b c d", "a b c e", &surface), ["a b c d", "a b c e"]);
        assert_eq!(
            excerpts(&with("--a"), &many, &Surface { verbose: true, ..surface }),
            [with("--a"), many.clone()]
        );
    }
}
