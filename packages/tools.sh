# shellcheck shell=bash
# Sourced from the root of the checkout: puts the tools of tools.txt on the PATH. They come from PyPI, once,
# into the user's cache.
tools=${XDG_CACHE_HOME:-$HOME/.cache}/walrus/release-tools
mkdir -p "$tools"
(
    # All checkouts of a user share this directory, so a second script waits for the first one's installation.
    flock 9
    if ! cmp -s packages/tools.txt "$tools/made-from" || [ ! -x "$tools/bin/hatchling" ]; then
        echo "installing the tools of packages/tools.txt into $tools" >&2
        python3 -m venv --clear "$tools"
        "$tools/bin/pip" install --quiet --disable-pip-version-check --require-virtualenv \
            --requirement packages/tools.txt >&2
        cp packages/tools.txt "$tools/made-from"
    fi
) 9>"$tools.lock"
PATH=$tools/bin:$PATH
