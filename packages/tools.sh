# shellcheck shell=bash
# Sourced from the root of the checkout: puts the tools of tools.txt on the PATH. They come from PyPI, once,
# into the user's cache.
tools=${XDG_CACHE_HOME:-$HOME/.cache}/walrus/release-tools
if ! cmp -s packages/tools.txt "$tools/made-from"; then
    echo "installing the tools of packages/tools.txt into $tools" >&2
    python3 -m venv --clear "$tools"
    "$tools/bin/pip" install --quiet --disable-pip-version-check --requirement packages/tools.txt >&2
    cp packages/tools.txt "$tools/made-from"
fi
PATH=$tools/bin:$PATH
