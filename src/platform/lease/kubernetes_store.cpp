// SPDX-License-Identifier: Apache-2.0
/// A lease as a Lease object of Kubernetes, whose resourceVersion gives compare-and-swap.
#include "base/setting_limits.hpp"
#include "platform/kubernetes/api_client.hpp"
#include "platform/support/json.hpp"
#include "store_lease.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/hash.hpp>
#include <utility>

namespace muster::platform {
namespace {

constexpr const char* stamp_annotation = "muster-write";

/// Object names are DNS names. A converted name gets a hash, so that two clusters never share a lease.
std::string object_name_of(const std::string& name) {
    std::string converted;
    for (const char c : name) {
        if (c >= 'A' && c <= 'Z')
            converted += static_cast<char>(c - 'A' + 'a');
        else if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'))
            converted += c;
        else if (!converted.empty() && converted.back() != '-' && converted.back() != '.')
            converted += c == '.' ? '.' : '-';
    }
    while (converted.ends_with('-') || converted.ends_with('.')) converted.pop_back();
    if (converted == name) return name;
    return fmt::format("{}-{:016x}", converted.empty() ? "lease" : converted,
                       Hasher{"lease name"}.add(name).finish().low);
}

/// The API server refuses a MicroTime with other than six decimals.
std::string micro_time(WallTime time) {
    std::string text = to_utc(time);
    return text.insert(text.size() - 1, "000");
}

boost::json::object& object_in(boost::json::object& parent, const char* key) {
    boost::json::value& child = parent[key];
    return child.is_object() ? child.get_object() : child.emplace_object();
}

class KubernetesStore final : public Store {
public:
    KubernetesStore(BlockingLoop& loop, kubernetes::Access access, std::string name)
        : loop_(loop), namespace_(access.namespace_name), api_(loop.runtime(), std::move(access)),
          name_(std::move(name)) {}

    std::string record_name() const override { return namespace_ + '/' + name_; }

    result<Record> read(Instant deadline) override {
        auto object = loop_.run(api_.get(kubernetes::leases, name_, deadline));
        if (!object && object.error() == Errc::not_found) return Record{};
        return record_of("get", std::move(object));
    }

    result<Record> write(const Record& current, const Grant& grant, Instant deadline) override {
        boost::json::value object = object_with(current, grant);
        if (current.exists())
            return record_of("update", update(std::move(object), kubernetes::DryRun::No, deadline));
        return record_of("create", loop_.run(api_.create(kubernetes::leases, std::move(object), deadline)));
    }

    result<void> check_write_permission(const Record& current, Instant deadline) override {
        const auto object = update(current.object, kubernetes::DryRun::Yes, deadline);
        if (object || object.error() == Errc::illegal_transition) return {};
        return object.error();
    }

private:
    result<boost::json::value> update(boost::json::value object, kubernetes::DryRun dry_run,
                                      Instant deadline) {
        auto updated = loop_.run(api_.update(kubernetes::leases, std::move(object), dry_run, deadline));
        if (updated || updated.error() != Errc::not_found) return updated;
        return Error{Errc::illegal_transition, updated.error().subject, "the Lease was deleted", {}};
    }

    boost::json::value object_with(const Record& current, const Grant& grant) const {
        boost::json::object object = current.exists() ? current.object.get_object() : boost::json::object{};
        object["apiVersion"] = "coordination.k8s.io/v1";
        object["kind"] = "Lease";
        boost::json::object& metadata = object_in(object, "metadata");
        metadata["name"] = name_;
        // An update that changes nothing keeps the resourceVersion, and renewTime may repeat.
        object_in(metadata, "annotations")[stamp_annotation] = grant.stamp;
        boost::json::object& spec = object_in(object, "spec");
        const std::string now = micro_time(loop_.runtime().wall_now());
        spec["holderIdentity"] = grant.holder;
        spec["leaseDurationSeconds"] = std::chrono::ceil<std::chrono::seconds>(grant.time_to_live).count();
        spec["renewTime"] = now;
        if (!grant.holder.empty() && grant.holder != current.grant.holder) spec["acquireTime"] = now;
        return object;
    }

    result<Record> record_of(std::string_view verb, result<boost::json::value> object) const {
        if (!object) return object.error();
        Record record;
        record.identity = string_at(*object, "/metadata/uid");
        record.version = string_at(*object, "/metadata/resourceVersion");
        if (record.identity.empty() || record.version.empty() || string_at(*object, "/kind") != "Lease")
            return Error{
                Errc::malformed, api_.describe(verb, kubernetes::leases), "the reply is not a Lease", {}};
        record.id = record.identity;
        record.grant.holder = string_at(*object, "/spec/holderIdentity");
        record.grant.stamp = string_at(*object, fmt::format("/metadata/annotations/{}", stamp_annotation));
        if (const std::int64_t* const seconds = value_at(*object, "/spec/leaseDurationSeconds").if_int64())
            record.grant.time_to_live = std::chrono::seconds{
                std::clamp<std::int64_t>(*seconds, 0, setting_duration_max.count() / 1000)};
        record.object = std::move(*object);
        return record;
    }

    BlockingLoop& loop_;
    std::string namespace_;
    kubernetes::ApiClient api_;
    std::string name_;
};

} // namespace

result<std::shared_ptr<Lease>> make_kubernetes_lease(LeaseOptions lease,
                                                     const KubernetesOptions& kubernetes) {
    const auto access = kubernetes::Access::load(kubernetes);
    if (!access) return access.error();
    const std::string name = object_name_of(lease.name);
    return make_store_lease(std::move(lease), [&](BlockingLoop& loop) {
        return std::make_unique<KubernetesStore>(loop, *access, name);
    });
}

} // namespace muster::platform
