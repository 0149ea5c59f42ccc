# readme.sh: runs all commands of a README word for word. To be sourced.
#
# A block of commands follows "<!-- run: NAME -->". The script that sources this must have a function
# fail, and a file name in $ran, to which all executed commands are written.
# shellcheck shell=bash
# shellcheck disable=SC2154 # ran: the caller has it

# blocks <README prints each block of commands: its name, a newline, its text and a NUL.
blocks=$PWD/.cache/blocks
go build -o "$blocks" ./internal/testkit/pagetest/blocks

# block README NAME: the commands of a block, as they stand.
block() { "$blocks" <"$1" | sed -zn "/^$2\n/s///p" | tr -d '\0' | grep . || fail "$1 has no block $2"; }

# ran COMMANDS: put down what is being run.
ran() { printf '%s\0' "$1" >>"$ran"; }

# complete README: each of its blocks was run, and nothing else in its place.
complete() {
	local text run found missing=0 texts runs
	mapfile -d '' texts < <("$blocks" <"$1" | sed -z 's/^[^\n]*\n//')
	mapfile -d '' runs <"$ran"
	[ ${#texts[@]} != 0 ] || fail "$1 has no commands"
	for text in "${texts[@]}"; do
		found=
		for run in "${runs[@]}"; do [ "$run" != "$text" ] || found=yes; done
		[ -n "$found" ] || { echo "$1: nobody ran these commands as they stand:" >&2; echo "$text" >&2; missing=1; }
	done
	[ $missing = 0 ] || fail "$1 has commands that nobody ran"
	echo "ci: $1: ${#texts[@]} blocks of commands, all run word for word"
}
