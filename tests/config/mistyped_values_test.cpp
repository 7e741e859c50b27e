// SPDX-License-Identifier: Apache-2.0
/// Values as people type them in flags, and in files of variables such as Docker's --env-file.
#include <muster/config/config.hpp>

#include "scratch_file.hpp"
#include <gmock/gmock.h>

namespace muster::config {
namespace {

/// `typed` is a flag or a variable.
Loaded load_typed(const std::string& typed, Program program = {}) {
    const bool is_flag = typed.starts_with("--");
    return load(std::move(program), is_flag ? Items{typed} : Items{}, is_flag ? Items{} : Items{typed});
}

Config config_with_typed(const std::string& typed, Program program = {}) {
    Loaded outcome = load_typed(typed, std::move(program));
    if (const auto* const early = std::get_if<EarlyExit>(&outcome)) throw std::runtime_error(early->output);
    return std::get<Config>(std::move(outcome));
}

std::string refusal_of_typed(const std::string& typed, Program program = {}) {
    const Loaded outcome = load_typed(typed, std::move(program));
    const auto* const early = std::get_if<EarlyExit>(&outcome);
    return early != nullptr && early->code == ExitCode::Usage ? early->output : "it is accepted";
}

std::string refusal_of_file(const std::string& text, Program program = {}) {
    return refusal_of_typed("--config=" + ScratchFile{text}.path(), std::move(program));
}

auto is_one_warning_with(const std::string& text) { return testing::ElementsAre(testing::HasSubstr(text)); }

TEST(MistypedValue, IsAnErrorThatSaysWhatToWrite) {
    for (const auto& [typed, said] : std::initializer_list<std::pair<const char*, const char*>>{
             {"--role=api,worker", "--role: 'api,worker' is one item; for several, repeat the flag"},
             {"--role=api;worker", "is one item"},
             {"MUSTER_ROLE=api worker",
              "MUSTER_ROLE: --role: 'api worker' is one item; for several, separate"},
             {"--sensitive-config-path=a,b", "is one item"},
             {"--management-host-names=a.test b.test", "separate them with commas"},
             {"--role-min-members=api,worker=2", "'api,worker' is one key"},
             {"--dc=east,west", "takes no list"},
             {"--sbr-role=api,worker", "takes no list"},
             {R"(MUSTER_ROLE="api,worker")", "quotes"},
             {R"(MUSTER_ROLE="api", "worker")", "quotes"},
             {R"(MUSTER_ROLE="")", "quotes"},
             {"MUSTER_CLUSTER='shop'", "quotes"},
             {R"(--dc=east")", "quotes"},
             {"--dc=\xe2\x80\x9c"
              "east\xe2\x80\x9d",
              "quotes"},
             {R"(MUSTER_LOG_FILE="node.log")", "quotes"},
             {"MUSTER_ROLE=worker # jobs, mail", "comment"},
             {"MUSTER_LOG_FILE=node.log\t#1", "comment"},
             {"MUSTER_DC=${ZONE}", "not expanded"},
             {"MUSTER_ROLE=$ROLE", "not expanded"},
             {"MUSTER_DC=eu-$zone", "not expanded"},
             {R"(--role=["api","worker"])", "brackets"},
             {"MUSTER_ROLE=[api worker]", "brackets"},
             {"--seed=[a:1,b:2]", "brackets"},
             {"MUSTER_SEED=[a:1,b:2]", "brackets"},
             {"MUSTER_SEED= ,", "MUSTER_SEED: the list has no item"},
             {"--seed=,", "--seed: the list has no item"},
             {"--stable-after=20", "--stable-after: '20' has no unit; write 20s or 20ms"},
             {"--stable-after=20000", "has no unit"},
             {"MUSTER_EXIT_DEADLINE=60000", "has no unit"},
             {"--failover-after=120", "has no unit"},
             {"--weakly-up-after=7", "has no unit"},
             {"--phase-timeout=service-stop=7", "has no unit"},
             {"--workers=010", "leading zero"},
             {"--role-min-members=api=02", "leading zero"},
             {"--dry-run=t", "neither true nor false"},
             {"MUSTER_INSECURE=-5", "neither true nor false"},
             {"MUSTER_INSECURE=2", "neither true nor false"},
             {"--tls-records-per-key=0", "out of range"},
             {"--quorum-size=3", "it requires --strategy static-quorum"},
             {"--entity-store=sqlite:~/shop.db", "not expanded"},
             {"MUSTER_SEEDS=a:1", "MUSTER_SEEDS is not a setting; did you mean MUSTER_SEED?"},
             {"MUSTER_TLS_SECRET_FILE=secret", "did you mean MUSTER_TLS_SECRET?"},
             {"--role=api ", "whitespace"}})
        EXPECT_THAT(refusal_of_typed(typed), testing::HasSubstr(said)) << typed;
}

TEST(MistypedValue, InFreeTextIsKeptWithAWarning) {
    for (const auto& [typed, said] : {std::pair{R"(MUSTER_METADATA=zone="a")", "quotes"},
                                      {"MUSTER_METADATA=zone=a # for now", "comment"},
                                      {"--metadata=pod=$(POD_NAME)", "not expanded"}})
        EXPECT_THAT(config_with_typed(typed).warnings, is_one_warning_with(said)) << typed;
    EXPECT_EQ(config_with_typed("--metadata=zone='a'").node.daemon.metadata.at("zone"), "'a'");
}

TEST(EmptyValue, SetsNothingUnlessItIsAVariableForACredential) {
    for (const char* const name :
         {"TLS_SECRET", "TLS_CA", "TLS_CERT", "TLS_KEY", "TLS_CRL", "MANAGEMENT_READ_TOKEN_FILE",
          "MANAGEMENT_TLS_CLIENT_CA", "ETCD_PASSWORD_FILE", "KUBERNETES_TOKEN_FILE"}) {
        const std::string variable = std::string{"MUSTER_"} + name;
        EXPECT_THAT(refusal_of_typed(variable + "= "), testing::StartsWith(variable + " is empty"));
    }
    for (const char* const typed :
         {"MUSTER_SEED=", "MUSTER_LOG_FILE=", "MUSTER_LEASE_FILE=", "MUSTER_SEEDS="})
        EXPECT_THAT(config_with_typed(typed).warnings, testing::IsEmpty()) << typed;
    EXPECT_EQ(refusal_of_file("tls-secret = ''"), "it is accepted") << "--print-config saves that";
    EXPECT_THAT(std::get<EarlyExit>(load({}, Items{"--advertise", ""}, {})).output,
                testing::HasSubstr("is empty"));
}

TEST(DurationWithoutAUnit, IsMillisecondsOnlyInAFileAndFrom1000On) {
    const ScratchFile file{
        "stable-after = 9000\nmanagement-drain = 0\n[phase-timeout]\nservice-stop = 1000\n"};
    Config config = config_with_typed("--config=" + file.path());
    EXPECT_EQ(config.node.daemon.sbr->stable_after.count(), 9000);
    EXPECT_EQ(config.node.daemon.shutdown_phase(ShutdownPhase::ServiceStop).timeout.count(), 1000);
    EXPECT_THAT(config.warnings, testing::ElementsAre(testing::HasSubstr("write service-stop=1000ms"),
                                                      testing::HasSubstr("write 9000ms")));
    for (const char* const line :
         {"stable-after = 999", "exit-deadline = '60'", "phase-timeout = ['service-stop=7']"})
        EXPECT_THAT(refusal_of_file(line), testing::HasSubstr("has no unit")) << line;
}

TEST(SettingBelowATable, IsAnErrorThatDoesNotShowItsValue) {
    std::string own;
    Program program;
    program.settings.add("api-key", text(own), "The program's own.");
    for (const std::string key : {"tls-secret", "tls.secret", "entity-store", "seed", "api-key"})
        EXPECT_THAT(refusal_of_file("[metadata]\nzone = 'a'\n" + key + " = 'horse'", program),
                    testing::AllOf(testing::HasSubstr("'" + key + "' stands below [metadata]"),
                                   testing::Not(testing::HasSubstr("horse"))));
    EXPECT_THAT(refusal_of_file("[role-min-members]\napi = 2\nbootstrap-expect = 3"),
                testing::HasSubstr("would not set --bootstrap-expect"));
    for (const char* const text :
         {"[metadata]\nrole = 'db'\nhttp-port = 80", "metadata = ['seed=1']", "metadata = {seed = 1}"})
        EXPECT_EQ(refusal_of_file(text), "it is accepted") << text;
}

TEST(SettingOfAnotherStrategy, IsNoErrorAsTheDefaultOfAProgram) {
    const Program program{.defaults = {{"strategy", "static-quorum"}, {"quorum-size", "3"}}};
    EXPECT_THAT(config_with_typed("--strategy=keep-majority", program).warnings, testing::IsEmpty());
}

TEST(MistypedValue, IsNotSuspectedInAnOrdinaryOne) {
    for (const char* const typed :
         {"MUSTER_ROLE=api, worker", "--role=c#", "--role=team a", "--dc=US East", "--metadata=zones=a,b",
          "--metadata=note=build #5", R"(--metadata=motto=say "hi")", "--metadata=price=$5",
          "--log-file=the node's, first.log", "--management-host-names=a.test,b.test"})
        EXPECT_THAT(config_with_typed(typed).warnings, testing::IsEmpty()) << typed;
}

TEST(MistypedValue, InAFileIsToldToWriteAnArray) {
    EXPECT_THAT(refusal_of_file("role = 'api,worker'"),
                testing::HasSubstr(":1: --role: 'api,worker' is one item; for several, write an array"));
    EXPECT_THAT(refusal_of_file("seed = '[a:1,b:2]'"), testing::HasSubstr("write an array"));
}

TEST(MistypedValue, InADatabasePasswordIsToldHowToWriteADollar) {
    EXPECT_THAT(refusal_of_file("entity-store = 'postgresql://u:a$(b@h/db'"),
                testing::HasSubstr("write a $ in a password as %24"));
    EXPECT_EQ(refusal_of_file("entity-store = 'postgresql://u:a%24(b@h/db'"), "it is accepted");
}

TEST(ListInBrackets, IsAnErrorInACommaListOfAProgram) {
    Items hosts;
    Value value = list(hosts);
    value.shape = Value::Shape::CommaList;
    Program program;
    program.settings.add("hosts", std::move(value), "The program's own.");
    EXPECT_THAT(refusal_of_file("hosts = '[a,b]'", program), testing::HasSubstr("write an array"));
    for (const char* const typed : {"--hosts=[a,b]", "MUSTER_HOSTS=[a,b]"})
        EXPECT_THAT(refusal_of_typed(typed, program), testing::HasSubstr("no brackets")) << typed;
}

TEST(ListInBrackets, IsFreeTextInAPlainListOfAProgram) {
    Items patterns;
    Program program;
    program.settings.add("pattern", list(patterns), "The program's own.");
    EXPECT_THAT(config_with_typed("--pattern=[a-z]+[0-9]", program).warnings,
                is_one_warning_with("brackets"));
    EXPECT_THAT(patterns, testing::ElementsAre("[a-z]+[0-9]"));
}

TEST(MistypedValue, OfAProgramIsOnlyOneWithQuotesInAVariableAndIsNotShown) {
    std::string password;
    Items headers;
    Program program;
    program.settings.add("password", text(password), "The program's own.");
    program.settings.add("header", list(headers), "The program's own.");
    EXPECT_THAT(config_with_typed(R"(MUSTER_PASSWORD="hunter2")", program).warnings,
                testing::ElementsAre(
                    "MUSTER_PASSWORD: --password: the quotes become part of the value; remove them"));
    for (const char* const typed : {R"(--password="a")", "MUSTER_PASSWORD=${a} #b", "--header=a, b"})
        EXPECT_THAT(config_with_typed(typed, program).warnings, testing::IsEmpty()) << typed;
}

} // namespace
} // namespace muster::config
