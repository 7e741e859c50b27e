// SPDX-License-Identifier: Apache-2.0
#include "transport/sending/waiting_tickets.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <string>
#include <string_view>
#include <vector>

namespace muster::transport {
namespace {

class TicketsOfWaitingCalls : public testing::Test {
protected:
    /// After a change of the rule of `pattern`. Only "/a/paused" stays paused.
    std::vector<WaitingTickets::Ticket> resume(const wire::PathPattern& pattern) {
        wire::ChangedPatterns changed;
        changed.clear();
        changed.add(pattern, 1);
        return tickets.take_resumed(changed, [this](std::string_view path) {
            ++visits;
            return path == "/a/paused";
        });
    }

    WaitingTickets tickets;
    std::size_t visits = 0;
};

TEST_F(TicketsOfWaitingCalls, AreVisitedOnceWhileAThousandRecipientsResumeInTurn) {
    constexpr std::size_t recipients = 1000;
    const auto path_of = [](std::size_t number) { return "/user/" + std::to_string(number % recipients); };
    for (std::size_t call = 0; call < 2 * recipients; ++call) ASSERT_EQ(tickets.add(path_of(call)), call);
    for (std::size_t number = 0; number < recipients; ++number)
        ASSERT_THAT(resume({path_of(number)}), testing::ElementsAre(number, recipients + number));
    EXPECT_THAT(resume({"/", true}), testing::IsEmpty());
    EXPECT_EQ(visits, 2 * recipients);
}

TEST_F(TicketsOfWaitingCalls, LeaveAPrefixInTheirOrderUnderEverySpelling) {
    for (const char* const target :
         {"/a/z", "/a/paused", "/temp/ask/uid/7/a/y", "/ab", "akka.tcp://test@host:1/a/x", "/a/dropped"})
        tickets.add(target);
    tickets.drop_if([](WaitingTickets::Ticket ticket) { return ticket == 5; });
    EXPECT_THAT(resume({"/a/", true}), testing::ElementsAre(0U, 2U, 4U));
    EXPECT_EQ(visits, 4U);
    EXPECT_THAT(resume({"/", true}), testing::ElementsAre(3U));
}

} // namespace
} // namespace muster::transport
