//! A group of options, judged together.

use super::item::{Item, Need};
use super::remedy;
use super::target::Target;
use crate::cluster::{Finding, Severity};
use crate::facts::Support;
use crate::facts::kernel_options::module_of;

/// Options that one check judges.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) items: &'static [Item],
    /// Another remedy if a necessary option is missing.
    pub(super) otherwise: Option<&'static str>,
}

/// An option, and how severe its state on a kernel is.
#[derive(Debug, Clone, Copy)]
struct Rating<'a> {
    item: &'a Item,
    severity: Severity,
}

/// The number of options that a message names. The evidence has all of them.
const NAMED: usize = 3;

impl Group {
    /// Judges a kernel by these options.
    pub(super) fn judge(&self, target: &Target<'_>) -> Vec<Finding> {
        judge(target, self.items, self.otherwise)
    }
}

/// Judges a kernel by some options. Returns one finding for each severity that occurs, the worst first.
pub(super) fn judge(target: &Target<'_>, items: &[Item], otherwise: Option<&str>) -> Vec<Finding> {
    let ratings: Vec<_> =
        items.iter().filter(|item| target.knows(item)).map(|item| rating(target, item)).collect();
    let of = |severity| ratings.iter().copied().filter(move |rating| rating.severity == severity);
    let mut findings = Vec::new();
    for severity in [Severity::Error, Severity::Warning, Severity::Unknown, Severity::Note] {
        let affected: Vec<_> = of(severity).collect();
        if !affected.is_empty() {
            let finding = Finding::rated(severity, message(target, severity, &affected));
            let finding = finding.seen(target.looked_at(), lines(target, &affected));
            let items: Vec<_> = affected.iter().map(|rating| rating.item).collect();
            let helps = match severity {
                Severity::Error | Severity::Warning => remedy::of_options(target, &items),
                Severity::Unknown => remedy::of_no_configuration(target),
                _ => Vec::new(),
            };
            let otherwise = otherwise.filter(|_| severity == Severity::Error);
            let helps = helps.into_iter().chain(otherwise.map(str::to_owned));
            findings.push(helps.fold(finding, Finding::remedy));
        }
    }
    let well: Vec<_> = of(Severity::Ok).collect();
    match findings.first_mut() {
        Some(worst) if !well.is_empty() => {
            *worst = worst.clone().seen(target.looked_at(), lines(target, &well))
        }
        Some(_) => {}
        None if well.is_empty() => {}
        None => {
            let message = match well.as_slice() {
                [one] => format!("the kernel has {}", named(one)),
                more if more.iter().all(|one| one.item.need != Need::Unneeded) => {
                    format!("the kernel has all {} options", more.len())
                }
                [first, ..] => format!("the kernel has {}", named(first)),
                [] => unreachable!("there is at least one"),
            };
            findings.push(Finding::ok(message).seen(target.looked_at(), lines(target, &well)));
        }
    }
    findings
}

fn rating<'i>(target: &Target<'_>, item: &'i Item) -> Rating<'i> {
    let need = item.need(target.running.map(|running| running.cgroup));
    let severity = match (need, target.support(item.option)) {
        (Need::Unwanted, Support::BuiltIn | Support::Module) => Severity::Note,
        (Need::Unwanted | Need::Unneeded, _) => Severity::Ok,
        (_, Support::BuiltIn | Support::Module) => Severity::Ok,
        _ if is_replaced(target, item) => Severity::Ok,
        (_, Support::Unknown) => Severity::Unknown,
        (Need::Must, _) => Severity::Error,
        (Need::Should, _) => Severity::Warning,
        (Need::May, _) => Severity::Note,
    };
    Rating { item, severity }
}

/// Whether the kernel has other options that replace this one.
fn is_replaced(target: &Target<'_>, item: &Item) -> bool {
    !item.instead.is_empty() && item.instead.iter().all(|option| target.has(option))
}

fn named(rating: &Rating<'_>) -> String {
    format!("CONFIG_{}", rating.item.option)
}

/// `CONFIG_A, CONFIG_B and 2 more are not set: what does not work`.
fn message(target: &Target<'_>, severity: Severity, affected: &[Rating<'_>]) -> String {
    let mut names: Vec<_> = affected.iter().take(NAMED).map(named).collect();
    if affected.len() == NAMED + 1 {
        names.push(named(&affected[NAMED]));
    } else if affected.len() > NAMED {
        names.push(format!("{} more", affected.len() - NAMED));
    }
    let last = names.pop().unwrap_or_default();
    let names = if names.is_empty() { last } else { format!("{} and {last}", names.join(", ")) };
    if severity == Severity::Unknown {
        return format!("cannot tell whether the kernel has {names}");
    }
    let mut lost: Vec<_> = affected.iter().map(|rating| rating.item.lost).collect();
    lost.dedup();
    lost.truncate(NAMED);
    let all = |is: &dyn Fn(&Rating<'_>) -> bool| affected.iter().all(is);
    let how = match () {
        () if all(&|one| one.item.need == Need::Unwanted) => "set",
        () if all(&|one| target.support(one.item.option) == Support::ModuleMissing) => {
            "not installed as a module"
        }
        () if all(&|one| target.support(one.item.option) == Support::Missing) => "not set",
        () => "not set correctly",
    };
    let how = format!("{} {how}", if affected.len() == 1 { "is" } else { "are" });
    format!("{names} {how}: {}", lost.join("; "))
}

fn lines(target: &Target<'_>, ratings: &[Rating<'_>]) -> String {
    let lines: Vec<_> = ratings.iter().map(|rating| line(target, rating.item)).collect();
    lines.join("\n")
}

/// What is known about an option, for the evidence.
pub(super) fn line(target: &Target<'_>, item: &Item) -> String {
    let option = item.option;
    let seen = support_line(target, option);
    if target.has(option) || !is_replaced(target, item) {
        return seen;
    }
    let instead: Vec<_> = item.instead.iter().map(|option| support_line(target, option)).collect();
    format!("{seen} (instead: {})", instead.join(", "))
}

/// What is known about the option with this name, for the evidence.
pub(super) fn support_line(target: &Target<'_>, option: &str) -> String {
    let module = module_of(option);
    let loaded =
        target.running.zip(module).is_some_and(|(running, module)| running.kernel.loaded.contains(module));
    let (configured, missing) = (target.place.is_some(), module.unwrap_or("for this option"));
    match target.support(option) {
        Support::BuiltIn if configured => format!("CONFIG_{option}=y"),
        Support::Module if configured && loaded => format!("CONFIG_{option}=m (loaded)"),
        Support::Module if configured => format!("CONFIG_{option}=m"),
        Support::BuiltIn => format!("CONFIG_{option}: in use"),
        Support::Module => format!("CONFIG_{option}: as a module"),
        Support::ModuleMissing => format!("CONFIG_{option}=m, but no module {missing} is installed"),
        Support::Missing if configured => format!("CONFIG_{option} is not set"),
        Support::Missing => format!("CONFIG_{option}: no module {missing}"),
        Support::Unknown => format!("CONFIG_{option}: unknown"),
    }
}
