//! A group of options, judged together.

use skep_agent::facts::Support;
use skep_agent::facts::kernel_options::module_of;
use skep_base::words::list;
use skep_plan::cluster::{Finding, Severity};
use skep_plan::rules::grouped;

use super::item::{Item, Need};
use super::remedy;
use super::target::Target;

/// The number of options that a message names. The evidence has all of them.
const NAMED: usize = 3;

/// Judges a kernel by some options. Returns one finding for each severity that occurs, the worst first.
pub(super) fn judge(target: &Target<'_>, items: &[Item]) -> Vec<Finding> {
    let mut groups =
        grouped(items.iter().filter(|item| target.knows(item)).map(|item| (severity(target, item), item)));
    let seen = |finding: Finding, items: &[&Item]| {
        let lines: Vec<_> = items.iter().map(|item| line(target, item)).collect();
        finding.seen(target.looked_at(), lines.join("\n"))
    };
    let fine = groups.remove(&Severity::Ok).unwrap_or_default();
    let judge = |(severity, items): (Severity, Vec<&Item>)| {
        let helps = match severity {
            Severity::Error | Severity::Warning => remedy::of_options(target, &items),
            Severity::Unknown => remedy::of_no_configuration(target),
            _ => Vec::new(),
        };
        let otherwise = items[0].otherwise.filter(|_| severity == Severity::Error);
        seen(Finding::rated(severity, message(target, severity, &items)), &items)
            .remedies(helps)
            .remedies(otherwise)
    };
    let mut findings: Vec<_> = groups.into_iter().map(judge).collect();
    let Some(first) = fine.first() else { return findings };
    let has = match fine.len() > 1 && fine.iter().all(|item| item.need != Need::Unneeded) {
        true => format!("the kernel has all {} options", fine.len()),
        false => format!("the kernel has CONFIG_{}", first.option),
    };
    // The options that are fine are evidence of the worst finding.
    let worst = if findings.is_empty() { Finding::ok(has) } else { findings.remove(0) };
    findings.insert(0, seen(worst, &fine));
    findings
}

fn severity(target: &Target<'_>, item: &Item) -> Severity {
    let need = item.need(target.host.map(|host| host.facts().kernel.cgroup));
    match (need, target.support(item.option)) {
        (Need::Unwanted, Support::BuiltIn | Support::Module) => Severity::Note,
        (Need::Unwanted | Need::Unneeded, _) => Severity::Ok,
        (_, Support::BuiltIn | Support::Module) => Severity::Ok,
        _ if is_replaced(target, item) => Severity::Ok,
        (_, Support::Unknown) => Severity::Unknown,
        (Need::Must, _) if !(item.eased)(target) => Severity::Error,
        (Need::Must | Need::Should, _) => Severity::Warning,
        (Need::May, _) => Severity::Note,
    }
}

/// Whether the kernel has other options that replace this one.
fn is_replaced(target: &Target<'_>, item: &Item) -> bool {
    !item.instead.is_empty() && item.instead.iter().all(|option| target.has(option))
}

/// `CONFIG_A, CONFIG_B and 2 more are not set: what does not work`.
fn message(target: &Target<'_>, severity: Severity, affected: &[&Item]) -> String {
    let mut names: Vec<_> = affected.iter().map(|item| format!("CONFIG_{}", item.option)).collect();
    if affected.len() > NAMED + 1 {
        names.splice(NAMED.., [format!("{} more", affected.len() - NAMED)]);
    }
    let names = list(&names);
    if severity == Severity::Unknown {
        return format!("cannot tell whether the kernel has {names}");
    }
    let mut lost: Vec<_> = affected.iter().map(|item| item.lost).collect();
    lost.dedup();
    lost.truncate(NAMED);
    let all_are = |support| affected.iter().all(|item| target.support(item.option) == support);
    let how = match () {
        () if affected.iter().all(|item| item.need == Need::Unwanted) => "set",
        () if all_are(Support::ModuleMissing) => "not installed as a module",
        () if all_are(Support::Missing) => "not set",
        () => "not set correctly",
    };
    let how = format!("{} {how}", if affected.len() == 1 { "is" } else { "are" });
    format!("{names} {how}: {}", lost.join("; "))
}

/// What is known about an option, for the evidence.
fn line(target: &Target<'_>, item: &Item) -> String {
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
        target.host.zip(module).is_some_and(|(host, module)| host.inspection.kernel.loaded.contains(module));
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
