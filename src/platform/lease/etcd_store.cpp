// SPDX-License-Identifier: Apache-2.0
/// A lease as one etcd key, whose mod_revision gives compare-and-swap.
///
/// The key is not attached to an etcd lease. A key that etcd expires looks like one that was revoked or
/// deleted, so a contender would have to wait a second time to live after it is gone.
#include "base/setting_limits.hpp"
#include "etcd_client.hpp"
#include "platform/support/json.hpp"
#include "platform/support/text.hpp"
#include "store_lease.hpp"
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <openssl/evp.h>
#include <utility>

namespace muster::platform {
namespace {

std::string to_base64(std::string_view bytes) {
    std::string text((bytes.size() + 2) / 3 * 4 + 1, '\0');
    const int size =
        EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                        reinterpret_cast<const unsigned char*>(bytes.data()), static_cast<int>(bytes.size()));
    text.resize(static_cast<std::size_t>(size));
    return text;
}

/// Empty if `text` is not base64.
std::string from_base64(std::string_view text) {
    std::string bytes(text.size(), '\0');
    int size =
        EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                        reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
    for (; size > 0 && text.ends_with('='); text.remove_suffix(1)) --size; // OpenSSL counts the padding
    bytes.resize(size > 0 ? static_cast<std::size_t>(size) : 0);
    return bytes;
}

class EtcdStore final : public Store {
public:
    EtcdStore(BlockingLoop& loop, std::vector<http::Server> servers, const EtcdOptions& options,
              const std::string& key)
        : client_(loop, std::move(servers), options), name_(key), key_(to_base64(key)),
          subject_("etcd key " + printable(key)) {}

    std::string record_name() const override { return name_; }

    result<Record> read(Instant deadline) override {
        const auto reply =
            client_.call("reading " + subject_, "/v3/kv/range", boost::json::object{{"key", key_}}, deadline);
        if (!reply) return reply.error();
        if (value_at(*reply, "/kvs").is_null()) return Record{};
        Record record;
        record.identity = string_at(*reply, "/kvs/0/create_revision");
        record.version = string_at(*reply, "/kvs/0/mod_revision");
        if (record.identity.empty() || record.version.empty())
            return Error{Errc::malformed, subject_, "the reply has no revisions of the key", {}};
        const auto value = parse_object(from_base64(string_at(*reply, "/kvs/0/value")), subject_);
        const std::int64_t* const time_to_live =
            value ? value_at(*value, "/timeToLiveMs").if_int64() : nullptr;
        if (time_to_live == nullptr || *time_to_live <= 0 ||
            std::chrono::milliseconds{*time_to_live} > setting_duration_max)
            return Error{
                Errc::invalid_argument, subject_, "its value is not a muster lease: use another name", {}};
        record.grant = {string_at(*value, "/holder"), string_at(*value, "/write"),
                        std::chrono::milliseconds{*time_to_live}};
        set_id(record, *reply, string_at(*value, "/origin"));
        return record;
    }

    result<Record> write(const Record& current, const Grant& grant, Instant deadline) override {
        const std::string origin = current.exists() ? string_at(current.object, "/origin") : grant.stamp;
        // The mod_revision of a missing key compares as 0.
        const auto reply = put_if(current.exists() ? current.version : "0", grant, origin, deadline);
        if (!reply) return reply.error();
        // The gateway omits false.
        const bool* const succeeded = value_at(*reply, "/succeeded").if_bool();
        if (succeeded == nullptr || !*succeeded)
            return Error{Errc::illegal_transition, subject_, "another client changed it first", {}};
        const std::string revision = string_at(*reply, "/header/revision");
        Record record{grant, current.exists() ? current.identity : revision, revision, {}, {}};
        set_id(record, *reply, origin);
        return record;
    }

    /// etcd checks the permissions of both branches, even for a comparison that is never true.
    result<void> check_write_permission(const Record& current, Instant deadline) override {
        const auto reply = put_if("-1", current.grant, {}, deadline);
        if (!reply) return reply.error();
        return {};
    }

private:
    /// Two etcd clusters with equal settings have equal cluster ids, so the value keeps the stamp of the
    /// write that created it, as `origin`. A value from before 0.4.0 lacks that field.
    static void set_id(Record& record, const boost::json::value& reply, const std::string& origin) {
        record.id = fmt::format("{}/{}/{}", string_at(reply, "/header/cluster_id"), record.identity, origin);
        record.object = boost::json::object{{"origin", origin}};
    }

    result<boost::json::value> put_if(const std::string& mod_revision, const Grant& grant,
                                      const std::string& origin, Instant deadline) {
        boost::json::object value{
            {"holder", grant.holder}, {"write", grant.stamp}, {"timeToLiveMs", grant.time_to_live.count()}};
        if (!origin.empty()) value["origin"] = origin;
        boost::json::object put;
        put["request_put"] =
            boost::json::object{{"key", key_}, {"value", to_base64(boost::json::serialize(value))}};
        boost::json::object transaction;
        transaction["compare"].emplace_array().emplace_back(boost::json::object{
            {"key", key_}, {"target", "MOD"}, {"result", "EQUAL"}, {"mod_revision", mod_revision}});
        transaction["success"].emplace_array().emplace_back(std::move(put));
        return client_.call("writing " + subject_, "/v3/kv/txn", std::move(transaction), deadline);
    }

    EtcdClient client_;
    std::string name_;
    std::string key_; ///< base64
    std::string subject_;
};

} // namespace

result<std::shared_ptr<Lease>> make_etcd_lease(LeaseOptions lease, EtcdOptions etcd) {
    const auto servers = EtcdClient::servers_of(etcd);
    if (!servers) return servers.error();
    const std::string key = etcd.key_prefix + lease.name;
    return make_store_lease(std::move(lease), [&](BlockingLoop& loop) {
        return std::make_unique<EtcdStore>(loop, *servers, etcd, key);
    });
}

} // namespace muster::platform
