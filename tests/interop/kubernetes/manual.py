"""The commands of docs/kubernetes.md."""

import re
import shutil
from pathlib import Path

from machine import ROOT
from release import LAB_VALUES, Release
from shell import run

PAGE = ROOT / "docs/kubernetes.md"
# The nodes of all checks share one machine, so installations get smaller requests.
BEFORE = """
helm() {{
    if [ "$1" = install ]; then command helm "$@" -f {values}; else command helm "$@"; fi
}}
export KUBECONFIG={directory}/kubeconfig
cd {directory}
exec 2>&1
"""


def manual(release: Release) -> None:
    """The blocks `sh kubernetes` succeed in their order, or print the error that the page shows after them."""
    (release.directory / "packages").symlink_to(ROOT / "packages")
    config = shutil.copy("kubeconfig", release.directory)
    run("kubectl", "--kubeconfig", config, "config", "set-context", "--current", f"--namespace={release.namespace}")
    before = BEFORE.format(values=Path(LAB_VALUES).resolve(), directory=release.directory)
    blocks = re.findall(r"^```(.+?)\n(.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    for (kind, script), (_, shown) in zip(blocks, [*blocks[1:], ("", "")], strict=True):
        if kind != "sh kubernetes":
            continue
        errors = [line for line in shown.splitlines() if line.startswith("Error: ")]
        script = script.replace(".default.svc", f".{release.namespace}.svc")
        said = release.run("bash", "-ec", before + script, status=1 if errors else 0)
        for error in errors:
            parts = error.replace("/default/", f"/{release.namespace}/").split("…")
            assert all(part in said for part in parts), f"the page shows\n{error}\nand Helm has printed\n{said}"
    release.wait_until_gone()
