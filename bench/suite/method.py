# SPDX-License-Identifier: Apache-2.0
"""The rounds of a benchmark, and the time for which each run is measured."""

from dataclasses import dataclass
from typing import Any

ROUNDS = 8  # even, so that spread.py compares two equal halves
WINDOW_MS = 600


@dataclass(frozen=True)
class Method:
    rounds: int
    window_ms: int
    quick: bool = False  # the figures mean nothing

    @property
    def warmup_ms(self) -> int:
        return self.window_ms // 3

    @property
    def window_words(self) -> list[str]:
        return [f"warmup_ms={self.warmup_ms}", f"window_ms={self.window_ms}"]

    @property
    def seconds_max(self) -> float:
        """After which a run counts as hung."""
        return 45 + 4 * self.window_ms / 1000

    @property
    def described(self) -> dict[str, Any]:
        return {**vars(self), "warmup_ms": self.warmup_ms}


def method_sentence(result: dict[str, Any]) -> str:
    method = result["method"]
    return (f"Medians of {method['rounds']} rounds of {method['window_ms']} ms, "
            f"after {method['warmup_ms']} ms of warm-up.")
