// SPDX-License-Identifier: Apache-2.0
/// Tokens that change while clients use them.
#include <muster/management/token_files.hpp>

#include "../tls/pki.hpp"
#include "http_client.hpp"
#include <gmock/gmock.h>

namespace muster::test {
namespace {

TEST(TokenFiles, AReloadReplacesTheTokensUnlessTheFileIsUnusable) {
    constexpr std::string_view next = "next-next-next-next";
    const Folder folder;
    const management::TokenFiles files{folder.write("read", ManagedWorld::read_token),
                                       folder.write("write", ManagedWorld::write_token)};
    ManagedWorld world(1, {.access = {.tokens = files.load().value()}});
    net::Runtime& runtime = *world.nodes.front()->runtime;
    tls::CredentialWatcher watcher{runtime, std::chrono::milliseconds{0}};
    management::watch_tokens(watcher, *world.server, files);
    folder.write("write", "short");
    folder.write("read", next);
    EXPECT_THAT(watcher.reload().error().message(), testing::HasSubstr(files.write));
    EXPECT_EQ(world.ask(get("/cluster/members", next)).first, 401);
    folder.write("write", ManagedWorld::write_token);
    EXPECT_TRUE(watcher.reload());
    EXPECT_TRUE(watcher.reload());
    EXPECT_EQ(runtime.metrics().value("node.credentials.reloads.done"), 1);
    EXPECT_EQ(world.ask(get("/cluster/members", next)).first, 200);
    EXPECT_EQ(world.ask(get("/cluster/members", ManagedWorld::read_token)).first, 401);
}

} // namespace
} // namespace muster::test
