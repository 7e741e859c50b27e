// SPDX-License-Identifier: Apache-2.0
#include <muster/cluster/protocol/config_compat.hpp>

#include <algorithm>
#include <set>

namespace muster {

Hash128 config_digest(std::string_view key, std::string_view value) {
    return Hasher("muster.config").add(key).add(value).finish();
}

ConfigCompat ConfigCompat::cluster(std::string provider, std::optional<std::string> strategy,
                                   std::optional<std::string> weights) {
    ConfigCompat compat;
    compat.require(std::string(config_key_downing_provider), KeyPresence::SenderHas);
    compat.require(std::string(config_key_sbr_strategy), KeyPresence::BothHave);
    compat.require(std::string(config_key_sbr_weights), KeyPresence::BothHave);
    compat.set(std::string(config_key_downing_provider), provider);
    if (strategy) compat.set(std::string(config_key_sbr_strategy), *strategy);
    if (weights) compat.set(std::string(config_key_sbr_weights), *weights);
    return compat;
}

void ConfigCompat::set(std::string key, std::string_view value) {
    const Hash128 digest = config_digest(key, value);
    own_.insert_or_assign(std::move(key), [digest] { return std::optional{digest}; });
}

void ConfigCompat::set_source(std::string key, std::function<std::string()> value) {
    auto digest = [key, value = std::move(value)] {
        const std::string text = value();
        return text.empty() ? std::nullopt : std::optional{config_digest(key, text)};
    };
    own_.insert_or_assign(std::move(key), std::move(digest));
}

std::optional<Hash128> ConfigCompat::own_digest(std::string_view key) const {
    const auto own = own_.find(key);
    return own == own_.end() ? std::nullopt : own->second();
}

void ConfigCompat::require(std::string key, KeyPresence presence, KeyDifference difference) {
    required_.insert_or_assign(std::move(key), Rule{presence, difference});
}

void ConfigCompat::add(ConfigChecker checker) { checkers_.push_back(std::move(checker)); }

void ConfigCompat::add_sensitive(std::string prefix) {
    if (!prefix.empty()) sensitive_.push_back(std::move(prefix));
}

bool ConfigCompat::is_sensitive(std::string_view key) const noexcept {
    return std::ranges::any_of(sensitive_, [&](const std::string& p) { return key.starts_with(p); });
}

ConfigDigests ConfigCompat::required_digests() const {
    std::set<std::string, std::less<>> keys;
    for (const auto& [key, rule] : required_) keys.insert(key);
    for (const ConfigChecker& c : checkers_) keys.insert(c.required_keys.begin(), c.required_keys.end());
    ConfigDigests digests;
    for (const std::string& key : keys) {
        const auto own = own_digest(key);
        if (own && !is_sensitive(key)) digests.push_back({key, *own});
    }
    return digests;
}

ConfigDigests ConfigCompat::own_digests_for(const ConfigDigests& theirs) const {
    ConfigDigests digests;
    for (const ConfigDigest& d : theirs) {
        const auto own = own_digest(d.key);
        if (own && !is_sensitive(d.key)) digests.push_back({d.key, *own});
    }
    std::ranges::sort(digests, {}, &ConfigDigest::key);
    return digests;
}

ConfigCompat::Outcome ConfigCompat::check(const ConfigDigests& theirs) const {
    if (!has_checkers()) return {};
    std::set<std::string, std::less<>> conflicts;
    std::set<std::string, std::less<>> warnings;
    for (const ConfigDigest& d : theirs) {
        const auto rule = required_.find(d.key);
        if (rule == required_.end() || is_sensitive(d.key)) continue;
        const auto own = own_digest(d.key);
        const bool differs = own ? *own != d.hash : rule->second.presence == KeyPresence::SenderHas;
        if (differs) (rule->second.difference == KeyDifference::Warn ? warnings : conflicts).insert(d.key);
    }
    for (const ConfigChecker& c : checkers_) {
        ConfigDigests sent;
        for (const ConfigDigest& d : theirs)
            if (std::ranges::find(c.required_keys, d.key) != c.required_keys.end() && !is_sensitive(d.key))
                sent.push_back(d);
        for (std::string& key : c.conflicts(sent, own_digests_for(sent))) conflicts.insert(std::move(key));
    }
    return {conflicts.empty() ? ConfigCheck::Compatible : ConfigCheck::Incompatible,
            {conflicts.begin(), conflicts.end()},
            {warnings.begin(), warnings.end()}};
}

} // namespace muster
