// SPDX-License-Identifier: Apache-2.0
#include "tools/muster/entity_view.hpp"

#include <gmock/gmock.h>

namespace muster::tools {
namespace {

TEST(EntityView, ListsAKeyThatIsNoTextAsItsArguments) {
    const auto* const page = R"({"next": "c", "keys": [{"key": "a b", "version": 1, "storedBytes": 2},
        {"key": "b\n", "encodedKey": "b%0A", "version": 3, "storedBytes": 4}]})";
    EXPECT_EQ(entity_view(page, false), "VERSION  BYTES  KEY\n"
                                        "1        2      a b\n"
                                        "3        4      --encoded b%0A\n"
                                        "next page: --from c\n");
}

TEST(EntityView, PassesNoControlCharacterToTheTerminal) {
    const std::string shown =
        "{\"state\": [\"\xc2\x9b\"]," + std::string{R"("key": "\u001b[2J", "storedBytes": 7, "reminders": [
        {"name": "\r", "message": "pay", "attempts": 2, "dueMs": 86400000, "periodMs": 0, "id": "0d"}]})"};
    EXPECT_EQ(entity_view(shown, false),
              "key               ?[2J\n"
              "stored bytes      7\n"
              "state             [\"?\"]\n\n"
              "REMINDER  MESSAGE  ATTEMPTS  DUE                      PERIOD  ID\n"
              "?         pay      2         1970-01-02 00:00:00 UTC  -       0d\n");
}

TEST(EntityView, PrintsTheNumbersOfAStateAsTheEntityHasWrittenThem) {
    EXPECT_EQ(
        entity_view(R"({"state": {"a": 19.99, "b": 99.94999999999999, "c": 18446744073709551617}})", false),
        "state             {\"a\":19.99,\"b\":99.94999999999999,\"c\":18446744073709551617}\n");
}

TEST(EntityView, ShowsWhoHasSentEachSendAndWhyOneFails) {
    const auto* const shown = R"({"sends": [{"id": "aa", "message": "book", "attempts": 2, "ageMs": 7500,
        "senderType": "tills", "senderKey": "till-7", "lastError": "no\u001b"},
        {"id": "bb", "message": "book", "attempts": 0, "ageMs": 180000000}]})";
    EXPECT_EQ(entity_view(shown, false), "\nSENDER        MESSAGE  ATTEMPTS  AGE  ID\n"
                                         "tills till-7  book     2         7 s  aa\n"
                                         "(unknown)     book     0         2 d  bb\n\n"
                                         "sender            tills till-7\n"
                                         "message           book\n"
                                         "age               7 s\n"
                                         "attempts          2\n"
                                         "last error        no?\n"
                                         "id                aa\n");
}

TEST(EntityView, ListsAFailingMessageWithTheArgumentsThatDiscardIt) {
    const auto* const list = R"({"more": true, "failing": [{"key": "-a", "encodedKey": "%2Da", "id": "6e",
        "kind": "reminder", "name": "n", "message": "pay", "attempts": 3, "lastError": "no",
        "nextAttemptMs": 1000}]})";
    EXPECT_EQ(entity_view(list, false), "key               --encoded %2Da\n"
                                        "reminder          n\n"
                                        "message           pay\n"
                                        "attempts          3\n"
                                        "next attempt      1970-01-01 00:00:01 UTC\n"
                                        "last error        no\n"
                                        "id                6e\n\n"
                                        "there may be more; raise --limit\n");
    EXPECT_EQ(entity_view(R"({"failing": []})", false), "no send or reminder is failing\n");
}

} // namespace
} // namespace muster::tools
