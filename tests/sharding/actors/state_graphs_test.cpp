// SPDX-License-Identifier: Apache-2.0
/// States whose shared_ptrs form a dense graph or a long chain.
#include "shape_nodes.hpp"
#include <algorithm>
#include <memory>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <vector>

namespace muster::test::state_graphs {
namespace {

struct Job {
    long id = 0;
    std::vector<std::shared_ptr<Job>> needs{};
};
/// Of a later release.
struct TimedJob {
    long id = 0;
    std::vector<std::shared_ptr<TimedJob>> needs{};
    long hours = 8;
};
/// Of a release that it does not fit.
struct NamedJob {
    std::string name{};
};
struct ConstJob {
    long id = 0;
    std::vector<std::shared_ptr<const ConstJob>> needs{};
};

/// Adds jobs, each of which needs those just before it, or removes the last ones. The reply is summary_of()
/// the state.
struct Plan {
    static constexpr auto manifest = "plan";
    using Reply = std::string;
    long jobs = 0;
    long needs = 2;
    bool has_cycle = false;
    bool throws = false;
};
template <class Item>
struct Board {
    std::vector<std::shared_ptr<Item>> jobs;
};

template <class Item>
std::string summary_of(const Board<Item>& board) {
    long joined = 0;
    for (std::size_t at = 1; at < board.jobs.size(); ++at)
        joined += board.jobs[at]->needs.back() == board.jobs[at - 1] ? 1 : 0;
    return std::to_string(board.jobs.size()) + " jobs, " + std::to_string(joined) + " joined";
}
template <class Item>
std::string extend(Board<Item>& board, const Plan& plan) {
    auto& jobs = board.jobs;
    for (long left = plan.jobs; left > 0; --left) {
        const long id = std::ssize(jobs);
        jobs.push_back(std::make_shared<Item>(Item{id, {jobs.end() - std::min(id, plan.needs), jobs.end()}}));
    }
    if (plan.jobs < 0) jobs.erase(jobs.end() + plan.jobs, jobs.end());
    if (plan.throws) throw std::runtime_error{"the plan has failed"};
    return summary_of(board);
}

template <class Item>
struct Project : Actor<Project<Item>, Plan> {
    explicit Project(bool has_store) : saves(has_store) {}
    ~Project() {
        if (!state.jobs.empty()) state.jobs.front()->needs.clear(); // ends a cycle
    }
    awaitable<std::string> on(Plan plan) {
        std::string summary = extend(state, plan);
        if (plan.has_cycle) state.jobs.front()->needs = {state.jobs.back()};
        if (saves && plan.jobs != 0) co_await this->save();
        co_return summary;
    }
    static std::string show_state_as_json(const Board<Item>& board) {
        return std::to_string(board.jobs.size());
    }

    bool saves;
    Board<Item> state;
};
struct DurableProject : DurableActor<DurableProject, Plan> {
    std::string on(Plan plan) { return extend(state, plan); }
    Board<const ConstJob> state;
};
struct Archive : Actor<Archive, Plan> {
    explicit Archive(bool /*has_store*/) {}
    std::string on(Plan /*plan*/) const { return state.name; }
    result<NamedJob> on_unreadable_state(std::span<const std::byte> bytes) const {
        Board<Job> old;
        if (auto decoded = Serializer<Board<Job>>::decode(old, bytes); !decoded) return decoded.error();
        return NamedJob{summary_of(old)};
    }
    NamedJob state;
};

class StateGraphs : public state_shapes::ShapeNodes {
protected:
    std::string stored() const { return row("probes", "a").stored.state.value(); }
    void expect_move_to_keep(const Plan& plan, const std::string& summary) {
        options.store = nullptr;
        const auto first = deploy<Project<Job>>();
        EXPECT_EQ(ask(first, "a", plan).value(), summary);
        EXPECT_EQ(ask(deploy<Project<Job>>(), "a", Plan{}).value(), summary);
        EXPECT_EQ(logged("sharding.state.sharing_lost"), "");
    }
};

TEST_F(StateGraphs, AMoveKeepsADenseGraph) { expect_move_to_keep({.jobs = 40}, "40 jobs, 39 joined"); }

TEST_F(StateGraphs, AMoveKeepsALongChain) {
    expect_move_to_keep({.jobs = 2100, .needs = 1}, "2100 jobs, 2099 joined");
}

TEST_F(StateGraphs, TheStoreKeepsADenseGraphForANewerRelease) {
    const auto first = deploy<Project<Job>>();
    ask(first, "a", Plan{.jobs = 40}).value();
    EXPECT_LT(stored().size(), 1000U);
    crash(0);
    EXPECT_EQ(ask(start<Project<TimedJob>>(), "a", Plan{.jobs = 1}).value(), "41 jobs, 40 joined");
}

TEST_F(StateGraphs, AnOlderReleaseReadsAGraphWithNewerFieldsAndCannotChangeIt) {
    const auto newer = deploy<Project<TimedJob>>();
    ask(newer, "a", Plan{.jobs = 40}).value();
    const std::string before = stored();
    const auto older = deploy<Project<Job>>();
    EXPECT_EQ(ask(older, "a", Plan{}).value(), "40 jobs, 39 joined");
    EXPECT_THAT(ask(older, "a", Plan{.jobs = 1}), FailsWith(Errc::mismatch, HasSubstr("newer release")));
    const auto again = deploy<Project<TimedJob>>();
    EXPECT_EQ(stored(), before);
    EXPECT_EQ(ask(again, "a", Plan{}).value(), "40 jobs, 39 joined");
}

/// A later release of Project, whose state has one more field. A turn that adds jobs sets it.
template <class Appended>
struct LongerProject : Actor<LongerProject<Appended>, Plan> {
    struct State {
        std::vector<std::shared_ptr<Job>> jobs;
        Appended appended{};
    };
    explicit LongerProject(bool /*has_store*/) {}
    awaitable<std::string> on(Plan plan) {
        Board<Job> board{state.jobs};
        const std::string summary = extend(board, plan);
        state.jobs = board.jobs;
        if (plan.jobs != 0) {
            if constexpr (std::is_same_v<Appended, long>)
                state.appended = 1;
            else
                state.appended = state.jobs.back();
            co_await this->save();
        }
        co_return summary + (state.appended ? ", kept" : ", lost");
    }
    State state;
};

TEST_F(StateGraphs, AnOlderReleaseKeepsTheStatesOwnAppendedFieldInEitherForm) {
    const auto newer = deploy<LongerProject<long>>();
    ask(newer, "a", Plan{.jobs = 5}).value();
    const auto older = deploy<Project<Job>>();
    EXPECT_EQ(ask(older, "a", Plan{.jobs = 35}).value(), "40 jobs, 39 joined");
    const auto another = deploy<Project<Job>>();
    EXPECT_EQ(ask(another, "a", Plan{.jobs = 1}).value(), "41 jobs, 40 joined");
    EXPECT_EQ(ask(deploy<LongerProject<long>>(), "a", Plan{}).value(), "41 jobs, 40 joined, kept");
}

TEST_F(StateGraphs, AnOlderReleaseCannotChangeAGraphToWhichAnAppendedFieldPoints) {
    using Newer = LongerProject<std::shared_ptr<Job>>;
    const auto newer = deploy<Newer>();
    ask(newer, "a", Plan{.jobs = 40}).value();
    const auto older = deploy<Project<Job>>();
    EXPECT_THAT(ask(older, "a", Plan{.jobs = 1}), FailsWith(Errc::mismatch, HasSubstr("newer release")));
    EXPECT_EQ(ask(deploy<Newer>(), "a", Plan{}).value(), "40 jobs, 39 joined, kept");
}

TEST_F(StateGraphs, AfterARollbackTheSettingLetsAnOlderReleaseChangeAGraph) {
    const auto newer = deploy<Project<TimedJob>>();
    ask(newer, "a", Plan{.jobs = 40}).value();
    drops_newer_fields = true;
    const auto older = deploy<Project<Job>>();
    EXPECT_EQ(ask(older, "a", Plan{.jobs = 1}).value(), "41 jobs, 40 joined");
    EXPECT_EQ(total("sharding.state.fields_lost"), 1);
    EXPECT_EQ(ask(deploy<Project<TimedJob>>(), "a", Plan{}).value(), "41 jobs, 40 joined");
}

TEST_F(StateGraphs, AGraphThatShrinksReturnsToTheTreeFormWithItsLinks) {
    const auto newer = deploy<Project<TimedJob>>();
    ask(newer, "a", Plan{.jobs = 40}).value();
    drops_newer_fields = true;
    const auto older = deploy<Project<Job>>();
    ask(older, "a", Plan{.jobs = -35}).value();
    EXPECT_TRUE(stored().starts_with('\xff'));
    ask(older, "a", Plan{}).value();
    EXPECT_THAT(show(), HasSubstr(R"("memoryBytes":)" + std::to_string(stored().size())));
    EXPECT_EQ(ask(deploy<Project<TimedJob>>(), "a", Plan{}).value(), "5 jobs, 4 joined");
}

TEST_F(StateGraphs, AStateThatCannotBeWrittenFailsTheTurnThatSavesIt) {
    const auto projects = deploy<Project<Job>>();
    ask(projects, "a", Plan{.jobs = 40}).value();
    EXPECT_THAT(ask(projects, "a", Plan{.jobs = 1, .has_cycle = true}),
                FailsWith(Errc::invalid_argument, HasSubstr("cycle")));
    EXPECT_EQ(ask(projects, "a", Plan{}).value(), "40 jobs, 39 joined");
}

TEST_F(StateGraphs, ADurableActorCommitsAGraphAndUndoesAFailedTurn) {
    const auto projects = deploy<DurableProject>();
    ask(projects, "a", Plan{.jobs = 40}).value();
    EXPECT_FALSE(ask(projects, "a", Plan{.jobs = 1, .throws = true}));
    EXPECT_EQ(ask(projects, "a", Plan{.jobs = 2}).value(), "42 jobs, 41 joined");
    EXPECT_EQ(ask(deploy<DurableProject>(), "a", Plan{}).value(), "42 jobs, 41 joined");
}

TEST_F(StateGraphs, AHookConvertsAGraph) {
    const auto projects = deploy<Project<Job>>();
    ask(projects, "a", Plan{.jobs = 40}).value();
    EXPECT_EQ(ask(deploy<Archive>(), "a", Plan{}).value(), "40 jobs, 39 joined");
}

TEST_F(StateGraphs, ShowSaysWhyItCannotPrintAGraph) {
    const auto projects = deploy<Project<Job>>();
    ask(projects, "a", Plan{.jobs = 10}).value();
    EXPECT_THAT(show(), HasSubstr(R"("state":10)"));
    ask(projects, "a", Plan{.jobs = 30}).value();
    EXPECT_THAT(show(), HasSubstr("a graph that is too large or too deep to print"));
}

} // namespace
} // namespace muster::test::state_graphs
