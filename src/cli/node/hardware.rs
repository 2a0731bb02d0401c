//! `skep node hardware`: lists the disks and devices of the nodes, and proposes lines for the inventory.

use std::path::Path;

use serde::Serialize;
use skep_agent::host::Fault;
use skep_agent::resource::disk::probe::{Block, LSBLK};
use skep_event::Command;
use skep_exec::fleet::HostSession;
use skep_view::report::{Table, error};

use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::options::Common;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

/// Prints each link of a disk with its target, then the usual devices.
const LINKS: &str = r#"for link in /dev/disk/by-id/*; do [ -e "$link" ] && echo "$(readlink -f "$link") ${link##*/}"; done
    for link in /dev/mapper/*; do [ -b "$link" ] && echo "$link $link"; done
    for device in /dev/serial/by-id/* /dev/dri /dev/snd /dev/v4l/by-id/* /dev/dvb /dev/apex_* /dev/gpiochip*; do
        [ -e "$device" ] && echo "device $device"
    done; true"#;

#[derive(Serialize)]
struct Disk {
    /// What `id` in the inventory should be. None if the disk has nothing that lasts.
    id: Option<String>,
    #[serde(flatten)]
    block: Block,
}

pub(super) async fn run(common: &Common) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::Status)?;
    let flow = Workflow::without_hosts(run);
    let answers = flow.connections().on_nodes(|node| flow.run.choices.includes(node), read).await;
    let (printer, mut code) = (common.printer(), exit::OK);
    for (node, answer) in answers {
        match answer {
            Ok((disks, devices)) if printer.json() => {
                printer.json_line(serde_json::json!({"node": node, "disks": disks, "devices": devices}));
            }
            Ok((disks, devices)) => {
                let listed = &inventory.hardware(&node).devices;
                let (known, new): (Vec<_>, Vec<_>) = devices
                    .into_iter()
                    .partition(|path| listed.values().any(|own| Path::new(path).starts_with(own)));
                let known: String =
                    known.iter().map(|path| ["in the inventory: ", path, "\n"].concat()).collect();
                let table = table(&disks).render(printer.stdout());
                printer.result(&format!("{node}\n{table}\n{known}{}", proposal(&disks, &new)));
            }
            Err(fault) => {
                printer.error(&error(&fault.to_string(), fault.help.as_deref(), printer.stderr()));
                code = exit::UNREACHABLE;
            }
        }
    }
    Ok(code)
}

async fn read(session: &HostSession) -> Result<(Vec<Disk>, Vec<String>), Fault> {
    let printed = session.output_of(&format!("{LINKS}; echo; lsblk {}", LSBLK.join(" ")), 1 << 20).await?;
    Ok(parse(&String::from_utf8_lossy(&printed)))
}

fn parse(printed: &str) -> (Vec<Disk>, Vec<String>) {
    let (links, blocks) = printed.split_at(printed.find("\n{").unwrap_or_default());
    let of = |first: &str| -> Vec<String> {
        links
            .lines()
            .filter_map(|line| line.strip_prefix(first)?.strip_prefix(' '))
            .map(|name| name.replace(char::is_control, ""))
            .collect()
    };
    let is_disk = |block: &Block| {
        block.size > 0
            && !["/dev/zram", "/dev/ram", "/dev/loop"].iter().any(|start| block.path.starts_with(start))
    };
    let disk = |block: Block| {
        // The names with model and serial number are easier to check than those with a number of the maker.
        let name = of(&block.path)
            .into_iter()
            .min_by_key(|name| (name.starts_with("wwn-") || name.contains("-eui."), name.len()));
        Disk { id: name.or_else(|| (!block.uuid.is_empty()).then(|| format!("UUID={}", block.uuid))), block }
    };
    (Block::read(blocks).into_iter().filter(is_disk).map(disk).collect(), of("device"))
}

fn table(disks: &[Disk]) -> Table<'static> {
    let mut table = Table::new(&["device", "id", "disk", "content", "mounted at"]);
    for Disk { id, block } in disks {
        let cells =
            [&block.path, &id.clone().unwrap_or_default(), &block.title(), &block.content, &block.mounted];
        table.row(cells.into_iter().map(Into::into).collect());
    }
    table
}

/// Leaves out the disk of the system, and disks whose content is in their parts.
fn proposal(disks: &[Disk], devices: &[String]) -> String {
    let system = disks.iter().find(|disk| disk.block.mounted == "/").map(|disk| &disk.block);
    let is_data = |Disk { block, .. }: &&Disk| {
        let is_system = system.is_some_and(|root| {
            root.path == block.path || !root.parent.is_empty() && root.parent == block.parent
        });
        !is_system
            && !block.path.contains("boot")
            && !block.content.contains(['_'])
            && block.content != "swap"
            && !block.mounted.starts_with("/boot")
            && disks
                .iter()
                .find(|other| other.block.path == block.path || block.shares_btrfs_with(&other.block))
                .is_some_and(|first| first.block == *block)
            && disks.iter().all(|other| other.block.parent != block.path)
    };
    let disks = disks
        .iter()
        .filter(is_data)
        .filter_map(|disk| Some((disk.id.as_ref()?, &disk.block)))
        .enumerate()
        .map(|(place, (id, block))| {
            let at = if block.mounted.is_empty() {
                format!("/srv/disk{}", place + 1)
            } else {
                block.mounted.clone()
            };
            format!(
                "      {at}: {{id: {id:?}{}}}\n",
                if block.content.is_empty() { ", format: ext4" } else { "" }
            )
        });
    let devices = devices.iter().map(|path| {
        let name = path.rsplit('/').next().unwrap_or_default().trim_start_matches("usb-").to_lowercase();
        let name: String =
            name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).take(40).collect();
        format!("      {name}: {path:?}\n")
    });
    let section =
        |key: &str, lines: String| if lines.is_empty() { lines } else { format!("    {key}:\n{lines}") };
    match section("disks", disks.collect()) + &section("devices", devices.collect()) {
        lines if lines.is_empty() => "skep finds no data disk and no device to propose\n".to_owned(),
        lines => format!("for this node in the inventory:\n{lines}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_disks_and_sticks_are_proposed() {
        let printed = r#"/dev/sda wwn-0x5
/dev/sda usb-Samsung_T7
/dev/mmcblk0p1 mmc-SD-part1
device /dev/serial/by-id/usb-ITead_Sonoff-if00-port0

{"blockdevices": [{"path": "/dev/sda", "size": 9}, {"path": "/dev/zram0", "size": 9}, {"path": "/dev/mmcblk0", "size": 9},
  {"path": "/dev/mmcblk0p1", "pkname": "mmcblk0", "size": 9, "fstype": "ext4", "mountpoint": "/"},
  {"path": "/dev/sdb", "size": 9, "fstype": "xfs", "uuid": "1-2", "mountpoint": "/mnt/old"}]}"#;
        let (disks, devices) = parse(printed);
        assert_eq!(
            Vec::from_iter(proposal(&disks, &devices).lines().skip(1).map(str::trim)),
            [
                "disks:",
                r#"/srv/disk1: {id: "usb-Samsung_T7", format: ext4}"#,
                r#"/mnt/old: {id: "UUID=1-2"}"#,
                "devices:",
                r#"itead-sonoff-if00-port0: "/dev/serial/by-id/usb-ITead_Sonoff-if00-port0""#,
            ]
        );
    }
}
