// SPDX-License-Identifier: Apache-2.0
#include "state_encoder.hpp"

#include "archive_losses.hpp"
#include "object_table.hpp"
#include <algorithm>
#include <any>
#include <cstdint>
#include <deque>
#include <map>
#include <numeric>
#include <unordered_set>
#include <utility>
#include <vector>

namespace muster::wire {
namespace {

/// A large tree form is kept unless it is this many times as large as the state with an object table.
constexpr std::size_t tree_factor_max = 8;

/// While it lives, it gets the shared_ptrs that its thread writes to one sink. A serialize() may encode other
/// values meanwhile, whose bytes must stand alone.
class PointerListener {
public:
    PointerListener(const PointerListener&) = delete;
    PointerListener& operator=(const PointerListener&) = delete;

    static bool notify(OArchive& ar, const detail::SavedPointer& pointer) {
        return current != nullptr && ar.evolving_sink() == current->sink_ && current->on_pointer(ar, pointer);
    }

protected:
    explicit PointerListener(const PayloadSink& sink) noexcept
        : sink_(&sink), outer_(std::exchange(current, this)) {}
    ~PointerListener() { current = outer_; }

private:
    /// As detail::save_reference().
    virtual bool on_pointer(OArchive& ar, const detail::SavedPointer& pointer) = 0;

    static inline thread_local PointerListener* current = nullptr;
    const PayloadSink* const sink_;
    PointerListener* const outer_;
};

/// Ends a tree form that may be too large. It knows only where objects begin, so the bytes after a repeated
/// object count as repeated too. The object table then gives the true sizes.
class RepetitionMeter final : PointerListener {
public:
    RepetitionMeter(const PayloadSink& sink, std::size_t bytes_kept) noexcept
        : PointerListener(sink), bytes_kept_(bytes_kept) {}

    bool has_given_up() const noexcept { return has_given_up_; }

private:
    bool on_pointer(OArchive& ar, const detail::SavedPointer& pointer) override {
        if (!pointer.has_other_owner) return false;
        const std::size_t position = ar.position();
        if (!is_repeating_) fresh_bytes_ += position - last_position_;
        last_position_ = position;
        is_repeating_ = !seen_.insert(pointer.object).second;
        if (position <= std::max(bytes_kept_, tree_factor_max * fresh_bytes_)) return false;
        has_given_up_ = true;
        detail::refuse_save("a state", "it repeats its shared objects too often");
    }

    const std::size_t bytes_kept_;
    std::unordered_set<const void*> seen_;
    std::size_t last_position_ = 0;
    std::size_t fresh_bytes_ = 0;
    bool is_repeating_ = false;
    bool has_given_up_ = false;
};

/// Numbers an object at its first pointer, and writes it after the value that holds this pointer. So it needs
/// no stack for a chain.
class TableWriter final : PointerListener {
public:
    TableWriter(PayloadSink& sink, const ArchiveLimits& limits) noexcept
        : PointerListener(sink), sink_(sink), limits_(limits) {}

    result<EncodedState> write(const StateToEncode& state) try {
        ArchiveLosses losses; // NOLINT(misc-const-correctness): the archive changes it
        sink_.truncate(0);
        if (auto written = state.encode(state.value, sink_); !written) return std::move(written).error();
        root_.end = sink_.size();
        for (std::size_t number = 0; number < objects_.size(); ++number) write_object(objects_[number]);
        const std::vector<std::size_t> order = sort_objects();
        const std::uint64_t depth = std::accumulate(depths_.begin(), depths_.end(), std::uint64_t{0});
        if (depth > limits_.depth_max) detail::refuse_save(detail::too_deep_subject, "nest less");

        EncodedState encoded{assemble(order), losses.saved_links(), losses.has_saved_comparator(),
                             losses.comparators()};
        // Links would number only the pointers of values that a serialize() has encoded by itself.
        if (has_split_object() || (encoded.links && !encoded.links->firsts.empty())) encoded.links.reset();
        return encoded;
    } catch (...) {
        return detail::error_of_current_exception(Errc::invalid_argument, "a value to be encoded");
    }

    /// After write(). It leaves out what longer objects would add to their headers.
    double tree_bytes() const noexcept { return root_.tree_bytes; }

private:
    /// The root or an object.
    struct Value {
        std::any pointer{}; ///< keeps other objects from getting its address
        void (*save)(OArchive&, const std::any&) = nullptr;
        std::size_t type = 0; ///< 0 for the root
        bool is_mutable = false;
        std::size_t begin = 0; ///< in the sink
        std::size_t end = 0;
        std::vector<std::size_t> references{};
        double tree_bytes = 0; ///< no integer would hold it
    };

    bool on_pointer(OArchive& ar, const detail::SavedPointer& pointer) override {
        const auto type = reinterpret_cast<std::uintptr_t>(pointer.type);
        const auto [entry, is_new] =
            numbers_.try_emplace({reinterpret_cast<std::uintptr_t>(pointer.object), type}, objects_.size());
        if (is_new)
            objects_.push_back({.pointer = pointer.copy(pointer.pointer),
                                .save = pointer.save_object,
                                .type = types_.try_emplace(type, types_.size() + 1).first->second});
        const std::size_t number = entry->second;
        objects_[number].is_mutable = objects_[number].is_mutable || pointer.is_mutable;
        writing_->references.push_back(number);

        depths_.resize(types_.size() + 1);
        depths_[writing_->type] = std::max(depths_[writing_->type], limits_.depth_max - ar.depth_left() + 1);
        ar.put_byte(std::to_integer<std::uint8_t>(detail::reference_tag));
        ar.put_varint(number);
        return true;
    }

    void write_object(Value& object) {
        writing_ = &object;
        object.begin = sink_.size();
        OArchive archive{detail::Evolving{}, sink_, limits_};
        object.save(archive, object.pointer);
        archive.finish();
        object.end = sink_.size();
    }

    /// Returns the numbers so that an object follows all that it refers to, and measures each value.
    std::vector<std::size_t> sort_objects() {
        enum class Visit : std::uint8_t { None, Open, Done };
        std::vector<Visit> visits(objects_.size(), Visit::None);
        std::vector<std::size_t> order;
        // Each object on the path from the root, and how many of its references are visited.
        std::vector<std::pair<std::size_t, std::size_t>> path;
        const auto enter = [&](std::size_t number) {
            if (visits[number] == Visit::Open)
                detail::refuse_save("a cycle of shared_ptrs", "refer to one of its objects by a key");
            if (visits[number] == Visit::Done) return;
            visits[number] = Visit::Open;
            path.emplace_back(number, 0);
        };
        for (const std::size_t first : root_.references)
            for (enter(first); !path.empty();) {
                const std::size_t number = path.back().first;
                Value& object = objects_[number];
                if (const std::size_t next = path.back().second++; next < object.references.size()) {
                    enter(object.references[next]);
                    continue;
                }
                measure(object);
                visits[number] = Visit::Done;
                order.push_back(number);
                path.pop_back();
            }
        measure(root_);
        return order;
    }

    void measure(Value& value) const noexcept {
        value.tree_bytes = static_cast<double>(value.end - value.begin);
        for (const std::size_t number : value.references)
            value.tree_bytes += objects_[number].tree_bytes - static_cast<double>(1 + varint_bytes(number));
    }

    std::string assemble(const std::vector<std::size_t>& order) {
        const Slice written = sink_.finish();
        BufferSink table;
        OArchive out{table};
        const auto put = [&](const Value& value) {
            out.put_varint(value.end - value.begin);
            out.put_bytes(written.bytes().subspan(value.begin, value.end - value.begin));
        };
        out.save_binary(object_table_marker.data(), object_table_marker.size());
        put(root_);
        out.put_varint(root_.references.size());
        out.put_varint(order.size());
        for (const std::size_t number : order) {
            out.put_varint(number);
            out.put_varint(objects_[number].type);
            put(objects_[number]);
        }
        out.finish();
        return std::string{table.take().text()};
    }

    /// Whether pointers of different types share an object that can change. No reader can join those.
    bool has_split_object() const {
        const auto is_split = [this](const auto& one, const auto& next) {
            return one.first.first == next.first.first &&
                   (objects_[one.second].is_mutable || objects_[next.second].is_mutable);
        };
        return std::ranges::adjacent_find(numbers_, is_split) != numbers_.end();
    }

    PayloadSink& sink_;
    const ArchiveLimits limits_;
    Value root_;
    std::deque<Value> objects_; ///< by number
    Value* writing_ = &root_;
    std::map<std::pair<std::uintptr_t, std::uintptr_t>, std::size_t> numbers_; ///< by address and type
    std::map<std::uintptr_t, std::size_t> types_;
    /// Of the deepest pointer in a value of each type. A reader nests at most one object of each type.
    std::vector<std::uint32_t> depths_;
};

result<EncodedState> write_tree_form(const StateToEncode& state, PayloadSink& sink) {
    ArchiveLosses losses; // NOLINT(misc-const-correctness): the archive changes it
    sink.truncate(0);
    const result<void> written = state.encode != nullptr ? state.encode(state.value, sink) : result<void>{};
    const Slice bytes = sink.finish();
    if (!written) return written.error();
    return EncodedState{std::string{bytes.text()}, losses.saved_links(), losses.has_saved_comparator(),
                        losses.comparators()};
}

bool is_too_deep(const result<EncodedState>& tree) {
    return !tree && tree.error().subject == detail::too_deep_subject;
}

} // namespace

bool detail::save_reference(OArchive& ar, const SavedPointer& pointer) {
    return PointerListener::notify(ar, pointer);
}

result<EncodedState> encode_state(const Shape& shape, const StateToEncode& state, PayloadSink& scratch) {
    if (shape.root().kind == Shape::Kind::Unknown) return write_tree_form(state, scratch);

    bool may_be_tree = false;
    {
        RepetitionMeter meter{scratch, state.tree_bytes_kept}; // NOLINT(misc-const-correctness)
        auto tree = write_tree_form(state, scratch);
        may_be_tree = meter.has_given_up();
        if (!may_be_tree && !is_too_deep(tree)) return tree;
    }
    result<EncodedState> table;
    {
        TableWriter writer{scratch, state.limits};
        table = writer.write(state);
        if (!table || !may_be_tree) return table;
        if (writer.tree_bytes() > static_cast<double>(tree_factor_max * table->bytes.size())) return table;
    }
    auto tree = write_tree_form(state, scratch);
    return is_too_deep(tree) ? std::move(table) : std::move(tree);
}

} // namespace muster::wire
