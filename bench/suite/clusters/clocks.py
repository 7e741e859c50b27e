# SPDX-License-Identifier: Apache-2.0
"""Converts a host's times to the driver's clock, by Cristian's algorithm."""

import math

# Two quartz clocks rarely differ by more than 100 ppm, and NTP slews a clock by at most 500 ppm.
DRIFT_MAX = 600e-6


class HostClock:
    """The offset of a host's clock, from the exchange that bounds it best.

    The host reads its clock between the driver's sending and receiving. The offset is therefore known to half of that
    round trip, however asymmetric the paths are. The bound then widens with the drift, until a newer exchange wins."""

    def __init__(self) -> None:
        self._offset = 0.0
        self._half_round_trip = math.inf
        self._measured_at = 0.0  # on the host's clock

    def observe(self, sent: float, host_time: float, received: float) -> None:
        half_round_trip = (received - sent) / 2
        if half_round_trip <= self.error(host_time):
            self._offset = host_time - (sent + half_round_trip)
            self._half_round_trip = half_round_trip
            self._measured_at = host_time

    def to_driver(self, host_time: float) -> float:
        return host_time - self._offset

    def to_host(self, driver_time: float) -> float:
        return driver_time + self._offset

    def error(self, host_time: float) -> float:
        """The most by which to_driver() can be wrong, in seconds."""
        return self._half_round_trip + DRIFT_MAX * abs(host_time - self._measured_at)


class SharedClock(HostClock):
    """The clock of the driver's own machine."""

    def to_driver(self, host_time: float) -> float:
        return host_time

    def to_host(self, driver_time: float) -> float:
        return driver_time

    def error(self, host_time: float) -> float:
        return 0.0
