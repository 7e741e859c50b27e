// SPDX-License-Identifier: Apache-2.0
#include <muster/sim/faults.hpp>

#include <algorithm>
#include <tuple>

namespace muster::sim {

namespace {

__extension__ using Wide = unsigned __int128;

/// Whether something of this probability happens. Scaling by a power of two is exact, so all compilers decide
/// alike.
bool happens(double probability, Random& random) noexcept {
    if (!(probability > 0.0)) return false;
    if (probability >= 1.0) return true;
    return (random.next() >> 11) < static_cast<std::uint64_t>(probability * 0x1p53);
}

/// An exponential with mean 2^32, by von Neumann's comparison of uniforms: no logarithm, so no libm.
std::uint64_t draw_exponential(Random& random) noexcept {
    for (std::uint64_t whole = 0;; ++whole) {
        const std::uint64_t first = random.next();
        std::uint64_t last = first;
        bool odd = true; // length of the descending run that begins with `first`
        for (;;) {
            const std::uint64_t next = random.next();
            if (next >= last) break;
            last = next;
            odd = !odd;
        }
        if (odd) return (whole << 32) + (first >> 32);
    }
}

/// The largest integer whose cube is at most `value`.
std::uint64_t cube_root(Wide value) noexcept {
    std::uint64_t low = 0, high = (1ULL << 42);
    while (low < high) {
        const std::uint64_t middle = (low + high + 1) / 2;
        const Wide square = static_cast<Wide>(middle) * middle;
        if (square <= value / middle)
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

/// A Lomax variate with shape 1.5 and scale 2^20 (mean 2^21): U^(-2/3) - 1 for a uniform U in (0, 1].
std::uint64_t draw_lomax(Random& random) noexcept {
    const std::uint64_t uniform = (random.next() >> 32) + 1; // times 2^-32
    const Wide square = static_cast<Wide>(uniform) * uniform;
    return cube_root((static_cast<Wide>(1) << 124) / square) - (1ULL << 20);
}

/// Whether these bytes are whole frames (wire.md, Frames): then the first four are a length.
bool are_frames(std::span<const std::byte> bytes) noexcept {
    constexpr std::size_t prefix = 4;
    while (bytes.size() >= prefix) {
        std::size_t length = 0;
        for (std::size_t i = 0; i < prefix; ++i)
            length = length << 8 | std::to_integer<std::size_t>(bytes[i]);
        if (length > bytes.size() - prefix) return false;
        bytes = bytes.subspan(prefix + length);
        if (bytes.empty()) return true;
    }
    return false;
}

/// `base` * `factor` / 2^bits, at most `most`.
Duration scaled(Duration base, std::uint64_t factor, unsigned bits, Duration most) noexcept {
    const Wide product = (static_cast<Wide>(base.count()) * factor) >> bits;
    return product >= static_cast<Wide>(most.count()) ? most : Duration(static_cast<Duration::rep>(product));
}

/// The lower of two limits, of which zero means none.
template <class Limit>
Limit tighter(Limit a, Limit b) noexcept {
    return a == Limit{} || b == Limit{} ? std::max(a, b) : std::min(a, b);
}

Duration transmission_time(std::size_t bytes, std::uint64_t bytes_per_second) noexcept {
    return Duration(static_cast<Duration::rep>(static_cast<Wide>(bytes) * 1'000'000'000 / bytes_per_second));
}

/// The queue that a competing flow keeps. As with CUBIC, it grows until it overflows, and then falls to 70 %.
Duration competing_queue(Duration queue_max, Instant now) noexcept {
    constexpr std::chrono::milliseconds step{10};
    const auto permille = 700 + now.time_since_epoch() / step % 300;
    return queue_max / 1000 * permille;
}

} // namespace

Duration DelayDistribution::draw(Random& random) const {
    const Duration least = std::max(min, Duration::zero());
    if (shape == Shape::Constant || max <= least) return least;
    const Duration room = max - least;
    switch (shape) {
    case Shape::Constant: break;
    case Shape::Uniform: return Duration(random.between(least.count(), max.count()));
    case Shape::Exponential:
        if (mean > Duration::zero()) return least + scaled(mean, draw_exponential(random), 32, room);
        break;
    case Shape::Pareto:
        // The mean of a Lomax variate is twice its scale.
        if (mean > Duration::zero()) return least + scaled(mean, draw_lomax(random), 21, room);
        break;
    }
    return least;
}

LinkFaults LinkFaults::worse(const LinkFaults& a, const LinkFaults& b) {
    LinkFaults result;
    const auto slowness = [](const DelayDistribution& d) {
        const bool varies = d.shape != DelayDistribution::Shape::Constant;
        return std::tuple(d.min + (varies ? d.mean : Duration::zero()), varies ? d.max : d.min);
    };
    result.delay = slowness(a.delay) < slowness(b.delay) ? b.delay : a.delay;
    result.bytes_per_second = tighter(a.bytes_per_second, b.bytes_per_second);
    result.competing_flow = a.competing_flow || b.competing_flow;
    result.queue_max =
        result.competing_flow ? std::max(a.queue_max, b.queue_max) : tighter(a.queue_max, b.queue_max);
    result.loss = std::max(a.loss, b.loss);
    result.reset = std::max(a.reset, b.reset);
    result.corruption = std::max(a.corruption, b.corruption);
    result.cut = a.cut || b.cut;
    result.rejected = a.rejected || b.rejected;
    return result;
}

FaultyLinks::FaultyLinks(LinkFaults usual) : usual_(usual) {}

void FaultyLinks::set_usual(LinkFaults faults) { usual_ = faults; }

void FaultyLinks::set(HostId from, HostId to, LinkFaults faults) {
    tell(from);
    tell(to);
    pairs_.insert_or_assign({from, to}, faults);
}

void FaultyLinks::clear(HostId from, HostId to) { pairs_.erase({from, to}); }

LinkFaults FaultyLinks::get(HostId from, HostId to) const {
    LinkFaults faults = usual_;
    if (from == to) return LinkFaults{.delay = {.min = loopback_, .max = loopback_}};
    if (!pairs_.empty()) {
        if (const auto found = pairs_.find({from, to}); found != pairs_.end()) faults = found->second;
    }
    if (!ingress_.empty()) {
        if (const auto found = ingress_.find(to); found != ingress_.end())
            faults = LinkFaults::worse(faults, found->second);
    }
    if (!egress_.empty()) {
        if (const auto found = egress_.find(from); found != egress_.end())
            faults = LinkFaults::worse(faults, found->second);
    }
    if (const auto found = uplinks_.find(from); found != uplinks_.end())
        faults.bytes_per_second = tighter(faults.bytes_per_second, found->second.bytes_per_second);
    if (const auto found = downlinks_.find(to); found != downlinks_.end())
        faults.bytes_per_second = tighter(faults.bytes_per_second, found->second.bytes_per_second);
    if (!cuts_.empty() && cuts_.contains({from, to})) faults.cut = true;
    if (!rejected_.empty() && rejected_.contains({from, to})) faults.rejected = true;
    return faults;
}

void FaultyLinks::count_cut(HostId from, HostId to) {
    if (from != to) ++cuts_[{from, to}];
}

void FaultyLinks::uncount_cut(HostId from, HostId to) {
    const auto found = cuts_.find({from, to});
    if (found != cuts_.end() && --found->second == 0) cuts_.erase(found);
}

void FaultyLinks::cut(std::span<const HostId> left, std::span<const HostId> right) {
    cut_one_way(left, right);
    cut_one_way(right, left);
}

void FaultyLinks::join(std::span<const HostId> left, std::span<const HostId> right) {
    join_one_way(left, right);
    join_one_way(right, left);
}

void FaultyLinks::cut_one_way(std::span<const HostId> from, std::span<const HostId> to) {
    if (from.empty() || to.empty()) return;
    for (const HostId host : from) tell(host);
    for (const HostId host : to) tell(host);
    for (const HostId a : from)
        for (const HostId b : to) count_cut(a, b);
}

void FaultyLinks::join_one_way(std::span<const HostId> from, std::span<const HostId> to) {
    for (const HostId a : from)
        for (const HostId b : to) uncount_cut(a, b);
}

void FaultyLinks::reject(std::span<const HostId> left, std::span<const HostId> right) {
    for (const HostId a : left)
        for (const HostId b : right) {
            if (a == b) continue;
            tell(a);
            tell(b);
            rejected_.insert({a, b});
            rejected_.insert({b, a});
        }
}

void FaultyLinks::lengthen_next(HostId from, HostId to) { lengthened_.insert({from, to}); }

void FaultyLinks::set_ingress(HostId host, std::optional<LinkFaults> faults) {
    if (!faults) {
        ingress_.erase(host);
        return;
    }
    tell(host);
    ingress_.insert_or_assign(host, *faults);
}

void FaultyLinks::set_egress(HostId host, std::optional<LinkFaults> faults) {
    if (!faults) {
        egress_.erase(host);
        return;
    }
    tell(host);
    egress_.insert_or_assign(host, *faults);
}

void FaultyLinks::set_bandwidth(HostId host, std::uint64_t bytes_per_second, Duration queue_max) {
    if (bytes_per_second == 0) {
        uplinks_.erase(host);
        downlinks_.erase(host);
        return;
    }
    tell(host);
    for (HostLink* const link : {&uplinks_[host], &downlinks_[host]}) {
        link->bytes_per_second = bytes_per_second;
        link->queue_max = queue_max;
    }
}

void FaultyLinks::heal() {
    pairs_.clear();
    cuts_.clear();
    rejected_.clear();
    lengthened_.clear();
    ingress_.clear();
    egress_.clear();
    busy_until_.clear();
    uplinks_.clear();
    downlinks_.clear();
}

bool FaultyLinks::is_healthy() const noexcept {
    return pairs_.empty() && cuts_.empty() && rejected_.empty() && ingress_.empty() && egress_.empty() &&
           uplinks_.empty();
}

bool FaultyLinks::is_open(HostId from, HostId to) const {
    const LinkFaults faults = get(from, to);
    return !faults.cut && !faults.rejected && faults.loss < 1.0;
}

/// A segment stands for many packets, which pass all links at the same time. So the slowest link decides.
std::optional<Duration> FaultyLinks::pass_hosts(const Segment& segment, Instant now) {
    Duration longest{};
    const auto passes = [&](std::map<HostId, HostLink>& links, HostId host) {
        const auto found = links.find(host);
        if (found == links.end()) return true;
        HostLink& link = found->second;
        if (link.queue_max != Duration::zero() && link.busy_until > now + link.queue_max) return false;
        link.busy_until =
            std::max(link.busy_until, now) + transmission_time(segment.bytes, link.bytes_per_second);
        longest = std::max(longest, link.busy_until - now);
        return true;
    };
    if (!passes(uplinks_, segment.from) || !passes(downlinks_, segment.to)) return std::nullopt;
    return longest;
}

Fate FaultyLinks::decide(const Segment& segment, Instant now, Random& random) {
    if (segment.from == segment.to) return {.lost = false, .delay = loopback_};
    const LinkFaults faults = get(segment.from, segment.to);
    if (faults.cut || happens(faults.loss, random)) return {.lost = true};
    Fate fate{.lost = false, .delay = faults.delay.draw(random)};
    if (faults.rejected) {
        fate.refused = true;
        return fate;
    }
    std::optional<Duration> queued = pass_hosts(segment, now);
    if (!queued) return {.lost = true};
    if (faults.bytes_per_second != 0) {
        Instant& busy = busy_until_[{segment.from, segment.to}];
        if (faults.queue_max != Duration::zero() && busy - now > faults.queue_max) return {.lost = true};
        const unsigned flows = faults.competing_flow ? 2 : 1;
        busy = std::max(busy, now) + transmission_time(segment.bytes * flows, faults.bytes_per_second);
        queued = std::max(*queued, busy - now);
    }
    fate.delay += *queued;
    if (faults.competing_flow) fate.delay += competing_queue(faults.queue_max, now);
    if (segment.kind == Segment::Kind::Data && happens(faults.reset, random)) {
        fate.reset = true;
        fate.bytes = static_cast<std::size_t>(random.below(segment.bytes + 1));
    }
    return fate;
}

void FaultyLinks::corrupt(const Segment& segment, std::span<std::byte> payload, Random& random) {
    if (segment.from == segment.to || payload.empty()) return;
    if (!lengthened_.empty() && lengthened_.contains({segment.from, segment.to}) && are_frames(payload)) {
        lengthened_.erase({segment.from, segment.to});
        payload[1] ^= std::byte{0x10}; // a megabyte more
    }
    if (!happens(get(segment.from, segment.to).corruption, random)) return;
    for (auto changes = random.between(1, 4); changes > 0; --changes) {
        const auto at = static_cast<std::size_t>(random.below(payload.size()));
        payload[at] ^= static_cast<std::byte>(random.between(1, 255));
    }
}

} // namespace muster::sim
