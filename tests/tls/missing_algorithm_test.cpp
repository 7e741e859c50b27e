// SPDX-License-Identifier: Apache-2.0
// An OpenSSL that lacks an algorithm, as in FIPS mode.
#include "pki.hpp"
#include "tls/credentials_impl.hpp"
#include "tls/incarnation_key.hpp"
#include <array>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>
#include <openssl/core_dispatch.h>
#include <openssl/provider.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

/// While it exists, this thread's OpenSSL is the default provider without the algorithms named `hidden`.
class WithoutAlgorithm {
public:
    explicit WithoutAlgorithm(std::string hidden) : hidden_(std::move(hidden)) {
        active = this;
        OSSL_PROVIDER_add_builtin(filtered_.get(), "filter", init);
        filter_.reset(OSSL_PROVIDER_load(filtered_.get(), "filter"));
        before_ = OSSL_LIB_CTX_set0_default(filtered_.get());
    }
    ~WithoutAlgorithm() {
        OSSL_LIB_CTX_set0_default(before_);
        filter_.reset();
        filtered_.reset();
        active = nullptr;
    }
    WithoutAlgorithm(const WithoutAlgorithm&) = delete;
    WithoutAlgorithm& operator=(const WithoutAlgorithm&) = delete;

private:
    using Library = tls::Owned<OSSL_LIB_CTX, OSSL_LIB_CTX_free>;
    using Provider = tls::Owned<OSSL_PROVIDER, OSSL_PROVIDER_unload>;

    static const OSSL_ALGORITHM* query(void* /*context*/, int operation, int* no_cache) {
        const OSSL_ALGORITHM* all = OSSL_PROVIDER_query_operation(active->real_.get(), operation, no_cache);
        std::vector<OSSL_ALGORITHM>& kept = active->algorithms_[operation];
        if (!kept.empty()) return kept.data();
        for (; all != nullptr && all->algorithm_names != nullptr; ++all)
            if (!std::string_view{all->algorithm_names}.starts_with(active->hidden_)) kept.push_back(*all);
        kept.push_back({});
        return kept.data();
    }
    static int capabilities(void* /*context*/, const char* name, OSSL_CALLBACK* callback, void* argument) {
        return OSSL_PROVIDER_get_capabilities(active->real_.get(), name, callback, argument);
    }
    static int init(const OSSL_CORE_HANDLE* /*core*/, const OSSL_DISPATCH* /*in*/, const OSSL_DISPATCH** out,
                    void** context) {
        static const std::array<OSSL_DISPATCH, 3> functions{
            {{OSSL_FUNC_PROVIDER_QUERY_OPERATION, reinterpret_cast<void (*)()>(query)},
             {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, reinterpret_cast<void (*)()>(capabilities)},
             {0, nullptr}}};
        *out = functions.data();
        *context = OSSL_PROVIDER_get0_provider_ctx(active->real_.get());
        return 1;
    }

    static inline WithoutAlgorithm* active = nullptr;
    const std::string hidden_;
    std::map<int, std::vector<OSSL_ALGORITHM>> algorithms_;
    Library whole_{OSSL_LIB_CTX_new()};
    Provider real_{OSSL_PROVIDER_load(whole_.get(), "default")};
    Library filtered_{OSSL_LIB_CTX_new()};
    Provider filter_;
    OSSL_LIB_CTX* before_ = nullptr;
};

TEST(MissingAlgorithm, WithoutX25519TheKeyShareIsP256) {
    const WithoutAlgorithm without{"X25519"};
    const auto credentials = tls::Credentials::of_secrets("one " + secret_of('1'));
    ASSERT_TRUE(credentials) << credentials.error().message();
    const tls::OwnedSsl client{SSL_new((*credentials)->impl().context.get())};
    SSL_set_bio(client.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    ASSERT_EQ(SSL_get_error(client.get(), SSL_connect(client.get())), SSL_ERROR_WANT_READ)
        << tls::take_errors();
    EVP_PKEY* share = nullptr;
    ASSERT_EQ(SSL_get_tmp_key(client.get(), &share), 1);
    EXPECT_EQ(EVP_PKEY_is_a(tls::OwnedKey{share}.get(), "EC"), 1);
}

TEST(MissingAlgorithm, FipsModeIsNamed) {
    const WithoutAlgorithm without{"ED25519"};
    ASSERT_EQ(EVP_default_properties_enable_fips(nullptr, 1), 1);
    std::array<std::byte, 32> seed{};
    EXPECT_THAT(tls::IncarnationKey::make(seed).error().message(), HasSubstr("Ed25519 in FIPS mode"));
    EXPECT_THAT(tls::Credentials::of_secrets("one " + secret_of('1')).error().message(),
                HasSubstr("FIPS mode"));
}

} // namespace
} // namespace muster::test
