// SPDX-License-Identifier: Apache-2.0
/// From flags, environment and file to a Config.
#include <muster/config/config.hpp>

#include "config/draft.hpp"
#include "config/sources.hpp"
#include "scratch_file.hpp"
#include <array>
#include <gmock/gmock.h>
#include <muster/config/values.hpp>
#include <sstream>

namespace muster::config {
namespace {

using namespace std::chrono_literals;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

Config loaded(Items arguments, Items environment = {}, Program program = {}) {
    Loaded outcome = load(std::move(program), std::move(arguments), std::move(environment));
    if (const auto* const early = std::get_if<EarlyExit>(&outcome)) throw std::runtime_error(early->output);
    return std::get<Config>(std::move(outcome));
}

std::string output_of(ExitCode code, Items arguments, Items environment = {}, Program program = {}) {
    const Loaded outcome = load(std::move(program), std::move(arguments), std::move(environment));
    const auto* const early = std::get_if<EarlyExit>(&outcome);
    if (early == nullptr) return "it would run";
    EXPECT_EQ(early->code, code) << early->output;
    return early->output;
}

Settings node_settings(Draft& draft) {
    Settings settings;
    for (const auto add :
         {add_cluster_settings, add_security_settings, add_transport_settings, add_process_settings})
        add(settings, draft);
    return settings;
}

TEST(Descriptors, HaveWholeSentencesAsHelp) {
    Draft draft;
    const Settings settings = node_settings(draft);
    for (const Setting& setting : settings.all())
        EXPECT_THAT(setting.help, testing::MatchesRegex("[A-Z].* .*\\.")) << setting.name;
}

TEST(AddressWithoutAPort, TakesThePortThatTheNodeAdvertises) {
    const auto seeds_with = [](const std::string& advertise) {
        const Config config = loaded(
            {"--seed=A.test,[::1],muster@10.0.0.2,b:9", "--no-bootstrap", "--listen=127.0.0.1:7", advertise});
        Items seeds;
        for (const Address& seed : config.node.daemon.cluster.seed_nodes) seeds.push_back(seed.host_port());
        return seeds;
    };
    EXPECT_THAT(seeds_with("--advertise=a.test"), ElementsAre("a.test:7", "[::1]:7", "10.0.0.2:7", "b:9"));
    EXPECT_THAT(seeds_with("--advertise=a.test:8"), ElementsAre("a.test:8", "[::1]:8", "10.0.0.2:8", "b:9"));
}

TEST(AddressWithoutAPort, KeepsTheBracketsOfAnIpv6Address) {
    const auto seeds_of = [](const Config& config) {
        Items seeds;
        for (const Address& seed : config.node.daemon.cluster.seed_nodes) seeds.push_back(seed.host_port());
        return seeds;
    };
    const std::string listen = "--listen=[::1]:7";
    const std::string rule = "--bootstrap-expect=2";
    EXPECT_THAT(seeds_of(loaded({listen, "--seed=[fd00::7]"})), ElementsAre("[fd00::7]:7"));
    for (const std::string list : {"[fd00::7]:7,[fd00::8]", "[fd00::7],[fd00::8]"}) {
        EXPECT_THAT(seeds_of(loaded({listen, rule, "--seed=" + list})),
                    ElementsAre("[fd00::7]:7", "[fd00::8]:7"));
        EXPECT_THAT(seeds_of(loaded({listen, rule}, {"MUSTER_SEED=" + list})),
                    ElementsAre("[fd00::7]:7", "[fd00::8]:7"));
    }
    EXPECT_THAT(output_of(ExitCode::Usage, {listen, rule, "--seed=[[fd00::7],a:9]"}),
                HasSubstr("no brackets"));
}

TEST(AddressWithoutAPort, NamesTheSameDiscoverySourceAsWithIt) {
    const Config config = loaded({"--discovery=dns:Pods.test", "--listen=127.0.0.1:7", "--no-bootstrap"});
    EXPECT_EQ(config.node.daemon.discovery->name(), "dns:pods.test:7");
}

TEST(AddressWithoutAPort, IsRefusedIfItIsAmbiguous) {
    for (const auto& [flag, why] : {std::pair{"--seed=fd00::1:2551", "in brackets"},
                                    {"--advertise=fd00::1", "in brackets"},
                                    {"--seed=a.test:", "has no port"},
                                    {"--seed=2551", "neither a host name"},
                                    {"--seed=10.0.0.1.2551", "neither a host name"},
                                    {"--discovery=dns:2551", "a DNS name"}})
        EXPECT_THAT(output_of(ExitCode::Usage, {"--listen=127.0.0.1:7", flag}), HasSubstr(why));
    for (const char* const flag : {"--seed=a.test", "--discovery=dns:a.test"})
        EXPECT_THAT(output_of(ExitCode::Usage, {"--listen=127.0.0.1:0", flag}), HasSubstr("a.test:PORT"));
}

TEST(SecretSetting, HidesBase64ButNamesAMissingFileThatLooksLikeIt) {
    const std::string path = "/nonexistent/" + std::string(31, 'x');
    EXPECT_THAT(output_of(ExitCode::Usage, {"--tls-secret", path}), HasSubstr(path));
    EXPECT_THAT(output_of(ExitCode::Usage, {"--tls-secret", path.substr(0, 43) + '='}),
                Not(HasSubstr("xxx")));
}

TEST(MetadataSetting, TakesPairsAndNamesABadOne) {
    EXPECT_EQ(loaded({"--metadata", "zone=a", "--metadata", "url=/?a=b,c"}).node.daemon.metadata,
              (MemberMetadata{{"url", "/?a=b,c"}, {"zone", "a"}}));
    EXPECT_THAT(output_of(ExitCode::Usage, {"--metadata", "a b=1"}),
                AllOf(HasSubstr("--metadata"), HasSubstr("key \"a b\"")));
    EXPECT_THAT(output_of(ExitCode::Usage, {"--metadata", "k=" + std::string(1024, 'x')}),
                HasSubstr("at most 1024"));
}

TEST(MetadataSetting, WarnsOfSeveralPairsInOneItem) {
    const Config config = loaded({"--metadata", "a=1,b=2"});
    EXPECT_EQ(config.node.daemon.metadata, (MemberMetadata{{"a", "1,b=2"}}));
    EXPECT_THAT(config.warnings, ElementsAre(HasSubstr("--metadata: a: '1,b=2' is one value")));
    EXPECT_THAT(loaded({"--metadata", "zones=a,b", "--metadata", "dn=cn=a,ou=b"}).warnings, IsEmpty());
}

TEST(ListOfPairs, MayBeATableThatIsStillAPrefixOfOtherSettings) {
    const ScratchFile file{"role-min-members = {db = 2}\n"
                           "[metadata]\nzone = 'a'\napp.build = 1.10\nunset = ''\nurl = 'own'\n"};
    std::string url;
    Program program;
    program.settings.add("metadata-url", text(url), "A setting of the program.");
    const DaemonConfig daemon = loaded({"--config", file.path()}, {}, program).node.daemon;
    EXPECT_EQ(daemon.metadata, (MemberMetadata{{"app.build", "1.10"}, {"zone", "a"}}));
    EXPECT_THAT(daemon.cluster.role_min_nr_of_members, ElementsAre(testing::Pair("db", 2)));
    EXPECT_EQ(url, "own");
    for (const char* bad : {"[metadata]\na = [1]", "[metadata]\n'a=b' = 1"})
        EXPECT_THAT(output_of(ExitCode::Usage, {"--config", ScratchFile{bad}.path()}),
                    AllOf(HasSubstr(":2: 'a"), HasSubstr("in [metadata]")));
}

TEST(Descriptors, AcceptTheirOwnDefaultsWithoutAWarning) {
    Draft draft;
    const Settings settings = node_settings(draft);
    for (const Setting& setting : settings.all()) {
        const Items standard = setting.value.print();
        if (standard.empty()) continue;
        const auto parsed = setting.value.parse(standard);
        ASSERT_TRUE(parsed) << setting.name;
        EXPECT_EQ(parsed->warning, "") << setting.name;
        parsed->assign();
        EXPECT_EQ(setting.value.print(), standard) << setting.name;
    }
}

TEST(Descriptors, EachHaveAFieldOfTheirOwn) {
    Draft draft;
    const Settings settings = node_settings(draft);
    const auto values = [&settings] {
        std::vector<Items> all;
        for (const Setting& setting : settings.all()) all.push_back(setting.value.print());
        return all;
    };
    for (std::size_t i = 0; i < settings.all().size(); ++i) {
        const Setting& setting = settings.all()[i];
        auto before = values();
        for (const char* const other : {"true", "false", "77", "77777", "0.77", "10.7.7.7:77"})
            if (const auto parsed = setting.value.parse({other}); parsed && parsed->text != before[i]) {
                parsed->assign();
                break;
            }
        const auto after = values();
        before[i] = after[i];
        ASSERT_EQ(after, before) << setting.name;
    }
}

TEST(Load, TakesWarnForWarning) {
    EXPECT_EQ(loaded({"--log-level=warn"}, {"MUSTER_LOG_LEVEL=debug"}).runtime.log.level, LogLevel::Warning);
    EXPECT_EQ(loaded({"--log-level= warn "}, {"MUSTER_LOG_LEVEL=debug"}).runtime.log.level,
              LogLevel::Warning);
}

TEST(Load, PrefersFlagToEnvironmentToFileToProgram) {
    const ScratchFile file{"cluster = 'file'\ndc = 'file'\napp-version = '3'\n"};
    const Program program{
        .defaults = {{"cluster", "p"}, {"dc", "p"}, {"app-version", "4"}, {"role", "a, b"}}};
    const Config config = loaded(
        {"--cluster=flag"}, {"MUSTER_CLUSTER=env", "MUSTER_DC=env", "MUSTER_CONFIG=" + file.path()}, program);
    const auto& cluster = config.node.daemon.cluster;
    EXPECT_EQ(config.node.transport.cluster_name, "flag");
    EXPECT_EQ(cluster.multi_dc.self_data_center, "env");
    EXPECT_EQ(cluster.app_version.text(), "3");
    EXPECT_THAT(cluster.roles, ElementsAre("a", "b"));
    EXPECT_THAT(config.warnings, IsEmpty());
}

TEST(Load, TakesANumberOfWorkersOrAuto) {
    const auto workers_of = [](const char* text) {
        return loaded({"--listen", "127.0.0.1:2551", "--workers", text}).node.daemon.workers;
    };
    EXPECT_EQ(workers_of("256"), 256U);
    EXPECT_EQ(workers_of("auto"), available_workers());
    EXPECT_THAT(output_of(ExitCode::Usage, {"--listen", "127.0.0.1:2551", "--workers", "257"}),
                HasSubstr("0 to 256"));
}

TEST(Load, TakesANumberOfIoLoops) {
    EXPECT_EQ(loaded({"--workers", "16"}).node.transport.io_loops, 0U);
    EXPECT_EQ(loaded({"--io-loops", "64"}).node.transport.io_loops, 64U);
    EXPECT_EQ(loaded({}, {"MUSTER_IO_LOOPS=3"}).node.transport.io_loops, 3U);
    EXPECT_THAT(output_of(ExitCode::Usage, {"--io-loops", "65"}),
                AllOf(HasSubstr("--io-loops"), HasSubstr("0 to 64")));
}

TEST(Load, NamesAutoWhenACountIsNoNumber) {
    for (const char* flag : {"--io-loops", "--workers"})
        EXPECT_THAT(output_of(ExitCode::Usage, {flag, "many"}),
                    AllOf(HasSubstr(flag), HasSubstr("'many'"), HasSubstr("use a number or auto")));
}

TEST(Load, AutoMakesAnIoLoopForEveryFourWorkers) {
    const auto loops_for = [](const char* workers) {
        return loaded({"--io-loops", "auto", "--workers", workers}).node.transport.io_loops;
    };
    EXPECT_EQ(loops_for("3"), 0U);
    EXPECT_EQ(loops_for("11"), 2U);
    EXPECT_EQ(loops_for("256"), 64U);
    EXPECT_EQ(loops_for("auto"), available_workers() / 4);
    EXPECT_THAT(output_of(ExitCode::Stopped, {"--io-loops", "auto", "--workers", "8", "--print-config"}),
                HasSubstr("\nio-loops = 2 # flag\n"));

    const ScratchFile file{"io-loops = 'auto'\n"};
    EXPECT_EQ(loaded({"--config", file.path()}, {"MUSTER_WORKERS=8"}).node.transport.io_loops, 2U);
    EXPECT_EQ(
        loaded({"--config", file.path(), "--io-loops", "1"}, {"MUSTER_WORKERS=8"}).node.transport.io_loops,
        1U);
}

TEST(Load, LetsASettingOverrideItsPreset) {
    const auto detector = loaded({"--acceptable-pause", "1.5s", "--failure-detection", "wan"})
                              .node.daemon.cluster.failure_detector;
    EXPECT_EQ(detector.acceptable_heartbeat_pause, 1500ms);
    EXPECT_EQ(detector.heartbeat_interval, FailureDetectorSettings::wan().heartbeat_interval);
}

TEST(Load, TrimsVariablesAndRefusesWhatIsNoHost) {
    const auto cluster =
        loaded({"--no-bootstrap"}, {"MUSTER_SEED=a:1, muster@B:1\n", "MUSTER_DC=eu "}).node.daemon.cluster;
    EXPECT_THAT(cluster.seed_nodes, ElementsAre(Address::remote("akka.tcp", "muster", "a", 1),
                                                Address::remote("akka.tcp", "muster", "b", 1)));
    EXPECT_EQ(cluster.multi_dc.self_data_center, "eu");
    EXPECT_THAT(output_of(ExitCode::Usage, {}, {"MUSTER_ADVERTISE=$(POD_NAME).x"}),
                AllOf(HasSubstr("MUSTER_ADVERTISE: --advertise"), HasSubstr("was not expanded")));
    EXPECT_THAT(output_of(ExitCode::Usage, {"--seed", "other@a:1"}), HasSubstr("another cluster"));
}

TEST(Load, SkipsTheVariablesOfAServiceThatAreNamedLikeSettings) {
    std::uint16_t client_port = 1;
    std::uint16_t service_port = 1;
    std::string service_host = "own";
    std::string feed_port;
    Program program;
    program.settings.add("client-port", integer(client_port, 1, 65535), "A port.");
    program.settings.add("service-port", integer(service_port, 1, 65535), "A port.");
    program.settings.add("service-host", text(service_host), "A host.");
    program.settings.add("feed-port", text(feed_port), "A URL.");
    const std::string link = "MUSTER_PORT_2551_TCP=tcp://10.0.0.1:2551";
    loaded({},
           {"MUSTER_CLIENT_PORT=tcp://10.0.0.2:7000", link, "MUSTER_SERVICE_HOST=10.0.0.1",
            "MUSTER_SERVICE_PORT=2551"},
           program);
    EXPECT_EQ(client_port, 1);
    EXPECT_EQ(service_port, 1);
    EXPECT_EQ(service_host, "own");

    loaded({}, {link, "MUSTER_CLIENT_PORT=2551", "MUSTER_SERVICE_PORT=51", "MUSTER_FEED_PORT=tcp://feed:1"},
           program);
    EXPECT_EQ(client_port, 2551);
    EXPECT_EQ(service_port, 51);
    EXPECT_EQ(feed_port, "tcp://feed:1");

    loaded({}, {"KUBERNETES_PORT_443_TCP=tcp://10.0.0.1:443", "MUSTER_SERVICE_PORT=443"}, program);
    EXPECT_EQ(service_port, 443) << "another Service has that port";
}

TEST(Load, SkipsTheVariablesOfDockersLinks) {
    EXPECT_THAT(loaded({}, {"MUSTER_SEED_NAME=/web/muster-seed", "MUSTER_SEED_ENV_MUSTER_DC=east",
                            "MUSTER_SEED_PORT_1_TCP_START=tcp://10.0.0.1:1",
                            "MUSTER_SEED_PORT_1_TCP_PORT_END=3", "MUSTER_LEASE_NAME=/web/muster_lease"})
                    .warnings,
                IsEmpty());
    EXPECT_THAT(output_of(ExitCode::Usage, {}, {"MUSTER_SEED_NAME=alpha"}), HasSubstr("MUSTER_SEED?"));
}

TEST(Load, WarnsOfUnknownVariablesButNotOfThoseOfKubernetes) {
    EXPECT_THAT(loaded({}, {"MUSTER_PORT=2551"}).warnings,
                ElementsAre("MUSTER_PORT is not a setting and is ignored"));
    EXPECT_THAT(loaded({}, {"MUSTER_PORT=tcp://10.0.0.1:2551", "MUSTER_SERVICE_HOST=10.0.0.1",
                            "MUSTER_SERVICE_PORT=1", "MUSTER_SEED_SERVICE_PORT_HTTP=1",
                            "MUSTER_SEED_PORT=udp://10.0.0.1:1", "MUSTER_PORT_2551_TCP=tcp://10.0.0.1:2551",
                            "MUSTER_PORT_2551_TCP_PROTO=tcp", "MUSTER_PORT_2551_TCP_PORT=2551",
                            "MUSTER_X_PORT_1_SCTP_ADDR=10.0.0.1", "MUSTER_SEED_UDP_PORT_1_TCP_PROTO=tcp",
                            "MUSTER_TOKEN=t", "MUSTER_URL=u", "HOME=/"})
                    .warnings,
                IsEmpty());
}

TEST(Load, TakesAListWithAnUnsetVariableOrWithIpv6Addresses) {
    EXPECT_THAT(loaded({}, {"MUSTER_SEED=", "MUSTER_ROLE=a,"}).warnings, IsEmpty());
    EXPECT_THAT(loaded({"--no-bootstrap"}, {"MUSTER_SEED=[::1]:1,[::1]:2"}).warnings, IsEmpty());
}

TEST(Load, NeverRepeatsAKeyOrSecretThatStandsInPlaceOfItsFile) {
    const std::string digits(64, 'a');
    const std::string key = "-----BEGIN PRIVATE KEY-----\n" + digits + "\n-----END PRIVATE KEY-----";
    for (const Items& variables :
         {Items{"MUSTER_TLS_KEY=" + key, "MUSTER_TLS_CA=/no/ca", "MUSTER_TLS_CERT=/no/cert"},
          Items{"MUSTER_ETCD_KEY=" + key}, Items{"MUSTER_TLS_SECRET=first " + digits},
          Items{"MUSTER_TLS_SECRET=" + digits}})
        EXPECT_THAT(output_of(ExitCode::Usage, {}, variables),
                    AllOf(HasSubstr("not its content"), Not(HasSubstr(digits))));
    EXPECT_THAT(output_of(ExitCode::Usage, {"--tls-secret=/no/" + digits}), HasSubstr("/no/" + digits));
}

TEST(Load, RefusesToReadAPipeAgain) {
    const ScratchFile token{"a-token-that-is-long-enough"};
    for (const auto& [flag, content] : std::vector<std::pair<std::string, std::string>>{
             {"--config", "management-read-token-file = '" + token.path() + "'"},
             {"--management-read-token-file", "a-token-that-is-long-enough"},
             {"--management-write-token-file", "a-token-that-is-long-enough"}}) {
        std::array<int, 2> ends{};
        ASSERT_EQ(::pipe(ends.data()), 0);
        ASSERT_GT(::write(ends[1], content.data(), content.size()), 0);
        ::close(ends[1]);
        const Loaded again = load_again(loaded({flag, "/dev/fd/" + std::to_string(ends[0])}).sources);
        ::close(ends[0]);
        const auto* const refused = std::get_if<EarlyExit>(&again);
        ASSERT_NE(refused, nullptr) << flag;
        EXPECT_THAT(refused->output, AllOf(HasSubstr(flag), HasSubstr("is a pipe")));
    }
}

TEST(Load, TakesTextsOfAFileAsWritten) {
    const ScratchFile file{"\xEF\xBB\xBF"
                           "app-version = 1.10\nrole = ['[a]', '\xc3\xa9', 2.50, 0x10]\n"
                           "min-members = 3.0\nframe-bytes-max = 1_000_000\n"};
    const Config config = loaded({"--config", file.path()});
    EXPECT_EQ(config.node.daemon.cluster.app_version.text(), "1.10");
    EXPECT_THAT(config.node.daemon.cluster.roles, ElementsAre("[a]", "\xc3\xa9", "2.50", "0x10"));
    EXPECT_EQ(config.node.daemon.cluster.min_nr_of_members, 3U);
    EXPECT_EQ(config.node.transport.frame_bytes_max, 1'000'000U);
}

TEST(Load, WarnsOfASettingWithoutEffect) {
    const Items cases[] = {{"--stable-after=5s", "--strategy=off"},
                           {"--evidence-window=2s", "--no-death-evidence"},
                           {"--tls-any-name"},
                           {"--same-host-directory=/x", "--same-host=off"},
                           {"--management-writes", "--management-listen=off"},
                           {"--atomr-queue-bytes-max=1MiB"}};
    for (const Items& flags : cases)
        EXPECT_THAT(
            loaded(flags).warnings,
            ElementsAre(HasSubstr(flags.front().substr(0, flags.front().find('=')) + ": it requires")));
    EXPECT_THAT(loaded({"--stable-after=20s", "--strategy=off"}).warnings, IsEmpty())
        << "that is its default";
}

TEST(Load, NamesOnlySettingsThatExistWhenTwoContradictEachOther) {
    const std::pair<Items, std::string> cases[] = {
        {{"--crash-after=4s", "--no-death-evidence"}, "no-death-evidence"},
        {{"--failover-after=2s", "--acceptable-pause=3s"}, "--acceptable-pause"},
        {{"--alone-after=1ms"}, "--fast-heartbeat-interval and --acceptable-pause: no member"},
        {{"--fast-heartbeat-interval=1h"}, "--heartbeat-interval"},
        {{"--leave-timeout=1s"}, "--stable-after"},
        {{"--backoff-max=1ms"}, "--backoff-min"},
        {{"--assembly-bytes-max=1MiB", "--frame-bytes-max=1MiB"}, "--frame-bytes-max, which"}};
    Draft draft;
    const Settings settings = node_settings(draft);
    for (const auto& [flags, other_setting] : cases) {
        const std::string output = output_of(ExitCode::Usage, flags);
        EXPECT_THAT(output, HasSubstr(other_setting));

        std::istringstream words{output};
        for (std::string word; words >> word;) {
            word.erase(0, word.find_first_not_of("(-"));
            word.erase(word.find_last_not_of(",:;.)") + 1);
            if (word.find_first_of("-_.") == std::string::npos || word == "lease-majority") continue;
            EXPECT_NE(settings.find(word), nullptr) << word << " in: " << output;
        }
    }
}

TEST(Load, TakesANonVotingNodeOnlyWithAWayToJoin) {
    EXPECT_FALSE(loaded({"--non-voting", "--seed", "127.0.0.1:2551"}).node.daemon.cluster.voting);
    EXPECT_THAT(output_of(ExitCode::Usage, {"--non-voting"}), HasSubstr("cannot form a cluster"));
}

TEST(Load, TakesDiscoveryInPlaceOfSeeds) {
    const ScratchFile token("token");
    const Config config =
        loaded({"--discovery", "kubernetes:app in (a,b)", "--no-bootstrap", "--kubernetes-api-url",
                "http://127.0.0.1:1", "--kubernetes-token-file", token.path(), "--kubernetes-ca-file",
                "unused", "--kubernetes-namespace", "shop"});
    EXPECT_EQ(config.node.daemon.discovery->name(), "kubernetes:shop/app in (a,b)");
    EXPECT_FALSE(config.bootstraps_alone);
    EXPECT_THAT(config.warnings, IsEmpty());
}

TEST(Load, TakesAllForBootstrapExpect) {
    const Items all{"--discovery", "file:nodes", "--bootstrap-expect=all"};
    EXPECT_TRUE(loaded(all).node.daemon.cluster.bootstrap_expect_all);
    EXPECT_TRUE(loaded(all, {"MUSTER_BOOTSTRAP_EXPECT=3"}).node.daemon.cluster.bootstrap_expect_all);
    const ClusterSettings overridden =
        loaded({"--discovery", "file:nodes", "--bootstrap-expect=3"}, {"MUSTER_BOOTSTRAP_EXPECT=all"})
            .node.daemon.cluster;
    EXPECT_FALSE(overridden.bootstrap_expect_all);
    EXPECT_EQ(overridden.bootstrap_expect, 3U);
}

TEST(Load, RefusesAllWhereItCannotWork) {
    for (const auto& [arguments, text] : std::vector<std::pair<Items, std::string>>{
             {{"--bootstrap-expect=all"}, "--bootstrap-expect: all needs discovery"},
             {{"--bootstrap-expect=all", "--seed", "127.0.0.1:1"}, "give the number of all voters"},
             {{"--bootstrap-expect=all", "--discovery", "srv:a.test"}, "srv:a.test may omit some"},
             {{"--bootstrap-expect=all", "--discovery", "file:nodes", "--no-bootstrap"}, "leave it out"},
             {{"--bootstrap-expect=every"}, "neither all nor a number"}})
        EXPECT_THAT(output_of(ExitCode::Usage, arguments), HasSubstr(text));
}

TEST(Load, RefusesDiscoveryThatCannotWork) {
    for (const auto& [arguments, text] : std::vector<std::pair<Items, std::string>>{
             {{"--discovery", "srv:a.test"}, "--discovery: set bootstrap-expect"},
             {{"--discovery", "a.test"}, "--discovery: use dns:NAME:PORT"},
             {{"--discovery", "srv:a.test", "--seed", "127.0.0.1:1"}, "combined with --seed"},
             {{"--discovery", "srv:a.test", "--no-join"}, "combined with --no-join"},
             {{"--discovery", "srv:a.test", "--discovery-dns-server", "ns"},
              "--discovery-dns-server: use IP:PORT"}})
        EXPECT_THAT(output_of(ExitCode::Usage, arguments), HasSubstr(text));
}

TEST(Load, GivesAProgramItsSettingsAndItsArguments) {
    std::size_t cache_bytes = 1024;
    Program program{.name = "shop", .takes_arguments = true};
    program.settings.add("cache-bytes", size(cache_bytes, 1), "Size of the cache.");
    EXPECT_THAT(output_of(ExitCode::Stopped, {"--help"}, {}, program),
                HasSubstr("--cache-bytes SIZE (default 1KiB)"));
    const Config config =
        loaded({"-v", "--seed", "a:1", "in", "--insecure", "5", "--own=1", "--seeds", "--", "--dc"},
               {"MUSTER_CACHE_BYTES=2MiB"}, program);
    EXPECT_EQ(cache_bytes, 2U << 20U);
    EXPECT_THAT(config.arguments, ElementsAre("-v", "in", "5", "--own=1", "--seeds", "--dc"));
    EXPECT_THAT(config.warnings, ElementsAre(HasSubstr("did you mean --seed?")));
    EXPECT_THAT(output_of(ExitCode::Usage, {"--cache-bytes=0"}, {}, program), HasSubstr("use 1 or more"));
}

TEST(Load, LeavesNoBooleanAfterASwitchToTheProgram) {
    bool is_verbose = false;
    Program program{.name = "shop", .takes_arguments = true};
    program.settings.add("verbose", boolean(is_verbose), "Prints more.");
    for (const char* const word :
         {"false", "off", "No", "disable", "0", "true", "on", "YES", "enable", "1"}) {
        const bool is_on = parse_boolean(word).value();
        is_verbose = !is_on;
        EXPECT_THAT(loaded({"--verbose", word, "in"}, {}, program).arguments, ElementsAre("in")) << word;
        EXPECT_EQ(is_verbose, is_on) << word;
    }
    for (const char* const word : {"n", "F", "disabled", "none", "\"false\"", ""})
        EXPECT_THAT(output_of(ExitCode::Usage, {"--insecure", word}, {}, program), HasSubstr("--insecure"))
            << word;
    EXPECT_THAT(loaded({"--check-config", "no", "--verbose", "--", "0"}, {}, program).arguments,
                ElementsAre("0"));
}

TEST(Load, RefusesAMalformedCommandLine) {
    const std::pair<Items, const char*> cases[] = {{{"--stabel-after=1s"}, "did you mean --stable-after?"},
                                                   {{"extra"}, "unexpected argument 'extra'"},
                                                   {{"--dc"}, "--dc: it needs a value"},
                                                   {{"--dc", "--insecure"}, "--dc: it needs a value"},
                                                   {{"--dc=a", "--dc=b"}, "--dc: it is given twice"},
                                                   {{"--seed="}, "--seed: its value is empty"},
                                                   {{"--insecure", "perhaps"}, "neither true nor false"},
                                                   {{"--backoff-max=1ms"}, "--backoff-max: use at least"}};
    for (const auto& [flags, said] : cases) EXPECT_THAT(output_of(ExitCode::Usage, flags), HasSubstr(said));
}

TEST(Help, ListsExpertSettingsOnlyOnRequest) {
    EXPECT_THAT(output_of(ExitCode::Stopped, {"--help"}),
                AllOf(HasSubstr("--seed "), Not(HasSubstr("--eager-fanout"))));
    EXPECT_THAT(output_of(ExitCode::Stopped, {"--help-all"}),
                AllOf(HasSubstr("--seed "), HasSubstr("--eager-fanout")));
}

TEST(CheckConfig, FindsWhatWouldStopAStart) {
    const Items cases[] = {
        {"--log-file=/no/such/log"},
        {"--log-file=/tmp"},
        {"--same-host-directory=/no/such"},
        {"--congestion-control=nosuch"},
        {"--lease-file=/no/such/lease", "--strategy=lease-majority", "--listen=127.0.0.1:1"}};
    for (Items flags : cases) {
        const std::string value = flags.front().substr(flags.front().find('=') + 1);
        flags.emplace_back("--check-config");
        EXPECT_THAT(output_of(ExitCode::CannotStart, flags), HasSubstr(value));
    }
    EXPECT_EQ(output_of(ExitCode::Stopped, {"--check-config"}), "the settings are valid\n");
}

TEST(LeaseBackend, SelectsTheStoreOrNamesWhatIsMissing) {
    const auto with = [](Items flags) {
        flags.insert(flags.end(), {"--strategy=lease-majority", "--listen=127.0.0.1:1"});
        return flags;
    };
    const Config config =
        loaded(with({"--lease-backend=etcd", "--etcd-endpoint=127.0.0.1:1", "--lease-time-to-live=9s"}));
    EXPECT_EQ(config.node.daemon.sbr->lease_implementation, "etcd");
    EXPECT_EQ(config.node.daemon.lease->time_to_live(), 9s);

    const std::vector<std::pair<Items, std::string>> refusals = {
        {{"--lease-backend=etcd"}, "needs --etcd-endpoint"},
        {{"--lease-backend=etcd", "--etcd-endpoint=127.0.0.1:70000"}, "1 to 65535"},
        {{"--lease-backend=etcd", "--etcd-endpoint=http://127.0.0.1:1/,127.0.0.1:0"}, "URL '127.0.0.1:0'"},
        {{"--lease-backend=etcd", "--lease-file=lease"}, "it requires --lease-backend file"},
        {{"--lease-backend=kubernetes", "--kubernetes-api-url=http://127.0.0.1:1",
          "--kubernetes-namespace=test", "--kubernetes-token-file=/no/such"},
         "token file /no/such"}};
    for (const auto& [flags, cause] : refusals)
        EXPECT_THAT(output_of(ExitCode::Usage, with(flags)), HasSubstr(cause));
}

TEST(CrashAfterSetting, TellsNotSetFromOff) {
    const auto value = [](Items arguments) {
        return loaded(std::move(arguments)).node.daemon.sbr->crash_after;
    };
    EXPECT_EQ(value({}), std::nullopt);
    EXPECT_EQ(value({"--crash-after=auto"}), std::nullopt);
    EXPECT_EQ(value({"--crash-after=off"}), 0ms);
    EXPECT_EQ(value({"--crash-after=0"}), 0ms);
    EXPECT_EQ(value({"--crash-after=2.5s"}), 2500ms);
    EXPECT_THAT(output_of(ExitCode::Usage, {"--crash-after=30s"}),
                AllOf(HasSubstr("--crash-after"), HasSubstr("stable-after")));
}

} // namespace
} // namespace muster::config
