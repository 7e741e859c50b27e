# SPDX-License-Identifier: Apache-2.0
"""The file of results, which is rewritten after each measurement, and the cases that a resumed run keeps of it.

A case is one system at one node count."""

import json
from pathlib import Path
from typing import Any, Sequence

from ..programs import Failed
from .outcomes import ABORTED, OUT_OF_TIME

Result = dict[str, Any]
Case = dict[str, Any]  # an entry of "runs"


def name_of(case: Case) -> str:
    """As the progress shows it."""
    return f"{case['nodes']} nodes, {case['system']}"


def save(result: Result, path: Path) -> None:
    """The file is complete at all times."""
    partial = path.with_suffix(".partial")
    partial.write_text(json.dumps(result, indent=1) + "\n", encoding="utf-8")
    partial.replace(path)


def back_up(path: Path) -> None:
    if path.is_file():
        path.with_suffix(".previous").write_bytes(path.read_bytes())


def _is_unfinished(case: Case) -> bool:
    return any(outcome.get("mark") in (ABORTED, OUT_OF_TIME) for outcome in case["measurements"].values())


def without(path: Path, form: str, names: Sequence[str]) -> Result:
    """The saved result without the named cases, or if none is named, without the unfinished ones. Raises Failed."""
    try:
        result: Result = json.loads(path.read_text(encoding="utf-8"))
        saved_form = result["method"]["form"]
        known = [name_of(case) for case in result["runs"]]
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise Failed(f"cannot resume from {path}: {error}") from None
    if saved_form != form:
        raise Failed(f"{path} is of the {saved_form} form, and this run is of the {form} form")
    if unknown := [name for name in names if name not in known]:
        raise Failed(f"{path} has no case '{unknown[0]}'; it has: {'; '.join(known)}")

    def is_kept(case: Case) -> bool:
        return name_of(case) not in names if names else not _is_unfinished(case)

    dropped = [name_of(case) for case in result["runs"] if not is_kept(case)]
    method = {**result["method"], "resumed": list(dict.fromkeys([*result["method"].get("resumed", []), *dropped]))}
    return {**result, "method": method, "runs": list(filter(is_kept, result["runs"]))}
