#!/bin/sh
# Run by take_package() of test/debian/systems.sh, where zsh and fish are installed:
#
#     completion.sh SOURCE
#
# What both of them complete, with the program that was built there.
set -eu

source=$1
PATH=$source/build/release:$PATH
export PATH

# same WHAT FOUND WANTED
same() {
  [ "$2" = "$3" ] && return
  echo "completion.sh: $1 completes to '$2' instead of '$3'" >&2
  exit 1
}

# ask_fish LINE: the words for its end.
ask_fish() {
  fish --no-config -c ". $source/packaging/completion/coracle.fish; complete -C '$1'" | cut -f 1 | paste -s -d ' ' -
}
same "fish: a command" "$(ask_fish 'coracle ser')" serve
same "fish: an option" "$(ask_fish 'coracle serve --stor')" --storage
same "fish: a choice" "$(ask_fish 'coracle serve --storage ')" "disk memory"
same "fish: the command of a lock" "$(ask_fish 'coracle lock a -- coracle ser')" serve

# zsh completes on terminals only: it gets one, and a key that completes the line and shows it between two marks. They are not
# written as they are shown, because the terminal shows what is typed too.
ask_zsh() {
  # shellcheck disable=SC2016 # for zsh
  zsh -f -c '
    zmodload zsh/zpty
    zpty shell zsh -f -i
    zpty -w shell "PS1=; fpath=($1 \$fpath); autoload -U compinit; compinit -u -D"
    zpty -w shell "m=@; show() { zle complete-word; print -r -- \$m\$m\$BUFFER\$m\$m }; zle -N show; bindkey ^X show"
    zpty -w -n shell "$2"$(printf "\030")
    zpty -r -m shell shown "*@@*@@*"
    shown=${shown#*@@}
    print -r -- "${shown%%@@*}"
  ' zsh "$source/packaging/completion" "$1"
}
same "zsh: a command" "$(ask_zsh 'coracle ser')" "coracle serve "
same "zsh: an option" "$(ask_zsh 'coracle serve --stor')" "coracle serve --storage "
same "zsh: a choice" "$(ask_zsh 'coracle serve --storage m')" "coracle serve --storage memory "
same "zsh: the command of a lock" "$(ask_zsh 'coracle lock a -- coracle ser')" "coracle lock a -- coracle serve "
