#!/bin/sh
# Installs a release of skep, without root and without a compiler.
set -eu

# `cargo dist` writes the address of its release here.
base=''

usage() {
    cat <<END
usage: sh install.sh [--prefix DIR] [URL]
  URL           the folder with the archives and SHA256SUMS of a release${base:+ [default: $base]}
  --prefix DIR  install DIR/bin/skep, and the other files below DIR [default: ~/.local]
END
}

fail() {
    printf 'error: %s\n' "$1" >&2
    [ $# -lt 2 ] || printf 'help: %s\n' "$2" >&2
    exit 1
}

wrong_usage() {
    printf 'error: %s\n' "$1" >&2
    usage >&2
    exit 2
}

has() {
    command -v "$1" >/dev/null 2>&1
}

read_arguments() {
    prefix=${HOME:+$HOME/.local}
    url=
    while [ $# -gt 0 ]; do
        case $1 in
        -h | --help) usage && exit ;;
        --prefix=*) prefix=${1#*=} ;;
        --prefix)
            [ $# -gt 1 ] || wrong_usage "--prefix needs a folder"
            prefix=$2
            shift
            ;;
        -*) wrong_usage "there is no option $1" ;;
        *)
            [ -z "$url" ] || wrong_usage "name only one URL"
            url=$1
            ;;
        esac
        shift
    done
    url=${url:-$base}
    url=${url%/}
    [ -n "$url" ] || wrong_usage "name the URL of a release"
    case $prefix in
    '') wrong_usage "name a folder with --prefix" ;;
    /*) ;;
    *) prefix=$PWD/$prefix ;;
    esac
    prefix=${prefix%/}
}

# Sets `platform`, as in the names of the archives.
find_platform() {
    system=$(uname -s) machine=$(uname -m)
    # Under Rosetta, uname reports the emulated processor.
    if [ "$system" = Darwin ] && [ "$(sysctl -n sysctl.proc_translated 2>/dev/null)" = 1 ]; then
        machine=arm64
    fi
    case $system/$machine in
    Linux/x86_64) platform=x86_64-linux ;;
    Linux/aarch64) platform=aarch64-linux ;;
    Darwin/arm64) platform=aarch64-macos ;;
    MINGW* | MSYS* | CYGWIN*) fail "skep does not run on Windows itself" "run this script in WSL" ;;
    *) fail "skep has no release for $system on $machine" \
        "there are releases for Linux on x86_64 and aarch64, and for macOS on Apple silicon" ;;
    esac
}

check_tools() {
    has curl || has wget || fail "this computer has neither curl nor wget" "install one of them"
    has sha256sum || has shasum || fail "this computer has neither sha256sum nor shasum" "install one of them"
}

# Downloads a file of the release into `work`.
download() {
    if has curl; then
        curl --fail --silent --show-error --location --output "$work/$1" -- "$url/$1"
    else
        wget -q -O "$work/$1" -- "$url/$1"
    fi || fail "cannot download $url/$1" "check the URL and the network; nothing was installed"
}

sha256() {
    if has sha256sum; then sha256sum; else shasum -a 256; fi
}

# Downloads the archive, checks its sum, and unpacks it. Sets `release` to its folder.
fetch() {
    download SHA256SUMS
    # The name has the version, so the script need not know it.
    entry=$(sed -n "s/^\([0-9a-f]\{64\}\) [ *]\(skep-[0-9A-Za-z.+-]*-$platform\)\.tar\.gz\$/\1 \2/p" "$work/SHA256SUMS")
    case $entry in
    '') fail "$url/SHA256SUMS lists no archive for $platform" ;;
    *' '*' '*) fail "$url/SHA256SUMS lists several archives for $platform" "name the folder of one release" ;;
    esac
    expected=${entry% *} name=${entry#* }
    download "$name.tar.gz"
    found=$(sha256 <"$work/$name.tar.gz")
    [ "${found%% *}" = "$expected" ] ||
        fail "$name.tar.gz has the SHA-256 ${found%% *}, but SHA256SUMS lists $expected" \
            "nothing was installed; try again, and if it fails again, do not use this URL"
    release=$work/$name
    tar -xzf "$work/$name.tar.gz" -C "$work" || fail "cannot unpack $name.tar.gz"
    [ -f "$release/skep" ] || fail "$name.tar.gz has no program skep"
}

# stage FILE FOLDER MODE: copies a file into the folder, under a name of its own. Sets `staged` to that copy.
stage() {
    [ ! -d "$2/${1##*/}" ] || fail "$2/${1##*/} is a folder" "move it away"
    staged=$2/.${1##*/}.new-$$
    { mkdir -p "$2" && cp "$1" "$staged" && chmod "$3" "$staged"; } ||
        fail "cannot write to $2" "name another folder with --prefix"
}

# put FOLDER MODE FILE…: replaces each file in one step, so a skep that is running is not disturbed.
put() {
    folder=$1 mode=$2
    shift 2
    for file; do
        [ -f "$file" ] || continue
        stage "$file" "$folder" "$mode"
        mv -f "$staged" "$folder/${file##*/}"
    done
}

install_release() {
    # The program is tried in its own folder, because the temporary one may forbid programs.
    stage "$release/skep" "$prefix/bin" 755
    program=$staged
    version=$("$program" --version </dev/null) ||
        fail "the skep of $name.tar.gz does not start on this computer; nothing was installed" \
            "on Linux, it needs a 64-bit system with glibc; on others, build skep from its sources"
    put "$prefix/lib/skep" 755 "$release"/lib/skep/*
    put "$prefix/share/man/man1" 644 "$release"/man/*
    put "$prefix/share/bash-completion/completions" 644 "$release/completions/skep"
    put "$prefix/share/zsh/site-functions" 644 "$release/completions/_skep"
    put "$prefix/share/fish/vendor_completions.d" 644 "$release/completions/skep.fish"
    mv -f "$program" "$prefix/bin/skep"
}

report() {
    printf 'installed %s as %s\n' "$version" "$prefix/bin/skep"
    case :$PATH: in
    *:"$prefix/bin":* | *:"$prefix/bin/":*)
        first=$(command -v skep)
        cmp -s "$first" "$prefix/bin/skep" || printf 'another skep comes first in your PATH: %s\n' "$first"
        ;;
    *)
        printf '%s is not in your PATH. Add this line to the profile of your shell:\n' "$prefix/bin"
        printf '  export PATH="%s:%s"\n' "$prefix/bin" "\$PATH"
        ;;
    esac
}

clean_up() {
    rm -rf "$work"
    rm -f ${staged:+"$staged"} ${program:+"$program"}
}

main() {
    read_arguments "$@"
    find_platform
    check_tools
    staged='' program=''
    work=$(mktemp -d "${TMPDIR:-/tmp}/skep-install.XXXXXX")
    trap clean_up EXIT
    trap 'exit 130' HUP INT TERM
    fetch
    install_release
    report
}

# Nothing runs before the last line, so a download of this script that breaks off does no harm.
main "$@"
