// SPDX-License-Identifier: Apache-2.0
// Which pods a list may leave out (protocol.md §5.12): the shipped rule, and others that the same schedules
// refute.
#include "kubelet.hpp"
#include "seeds.hpp"
#include "settings.hpp"

#include <algorithm>
#include <deque>
#include <gtest/gtest.h>

namespace muster::testing::bootstrap_model {
namespace {

using namespace std::chrono_literals;
using platform::ContainerStatus;
using platform::PodStatus;

struct PodFamily {
    OmissionRule rule = platform::has_never_started;
    bool is_upgrading = false; ///< some pods lack the annotation, and some of those ignore the rule
    bool loses_states = true;
};

class PodSchedule {
public:
    PodSchedule(const PodFamily& family, std::uint64_t seed)
        : family_(family), model_(seed, DiscoveryCoverage::CompleteAndCurrent) {
        model_.lookup_max = random_.chance(0.7) ? Duration{2ms} : Duration{1500ms};
        model_.cuts_refuse = random_.chance(0.3);
        model_.has_proxies = random_.chance(0.2);
        wanted_.resize(2 + random_.below(3));
        for (Kubelet*& pod : wanted_) pod = &create_pod();
    }

    void run_faults() {
        for (const Instant end = model_.now() + 60s; model_.now() < end;) {
            model_.run_for(random_.between({}, random_.chance(0.8) ? Duration{300ms} : Duration{3s}));
            fault(wanted_[random_.below(wanted_.size())]);
        }
    }

    /// Unless an upgrade is under way, one further pod never gets the image of its node.
    bool recovers() {
        model_.heal();
        model_.lookup_max = 2ms;
        for (Kubelet& kubelet : kubelets_) kubelet.set_cut_off(false);
        for (Kubelet* const pod : wanted_) start_containers(*pod, 0);
        if (!family_.is_upgrading) start_containers(create_pod(), 1);
        return model_.run_until([this] { return model_.is_whole(); }, 25s);
    }

    const Model& model() const noexcept { return model_; }

private:
    Kubelet& create_pod() {
        const std::size_t machine = model_.add(expecting_all());
        PodStatus status{.is_annotated = !family_.is_upgrading || random_.chance(0.5)};
        model_[machine].lists_unstarted = !status.is_annotated && random_.chance(0.7);
        status.containers.emplace_back();
        if (random_.chance(0.5)) status.containers.push_back({.is_init = random_.chance(0.5)});
        return kubelets_.emplace_back(model_, machine, std::move(status), family_.rule);
    }

    static void start_containers(Kubelet& pod, std::size_t first) {
        for (std::size_t container = first; container < pod.status().containers.size(); ++container)
            pod.start(container);
    }

    void fault(Kubelet*& pod) {
        const std::size_t container = random_.below(pod->status().containers.size());
        const std::uint64_t kind = random_.below(17);
        if (kind == 0) model_.cut({pod->machine()});
        if (kind == 1) model_.heal();
        if (kind == 2 || kind == 3) pod->set_cut_off(kind == 2);
        if (kind == 4 || kind == 5) pod->crash(container);
        if (kind == 6 && family_.loses_states) pod->lose_state_of(container);
        if (kind == 7) std::exchange(pod, &create_pod())->delete_pod();
        if (kind == 8) down_all_but(pod->machine());
        if (kind == 9 || kind == 10) pod->set_created(container, kind == 9);
        if (kind == 5 || kind >= 11) pod->start(container);
    }

    void down_all_but(std::size_t survivor) {
        for (std::size_t machine = 0; machine < model_.size(); ++machine)
            if (machine != survivor && model_.is_member(machine)) model_.down(machine);
    }

    PodFamily family_;
    Model model_;
    Random& random_ = model_.random;
    std::deque<Kubelet> kubelets_;
    std::vector<Kubelet*> wanted_;
};

void expect_one_cluster_of_pods(const PodFamily& family) {
    std::uint64_t bootstraps = 0;
    for (std::uint64_t seed = first_seed(); seed < first_seed() + schedule_count(); ++seed) {
        PodSchedule schedule(family, seed);
        schedule.run_faults();
        bootstraps += schedule.model().bootstraps;
        EXPECT_TRUE(schedule.recovers()) << "seed " << seed;
        ASSERT_FALSE(schedule.model().has_two_clusters) << "seed " << seed;
    }
    EXPECT_GE(bootstraps, schedule_count() / 2) << "the schedules must reach their subject";
}

bool forms_second_cluster(const PodFamily& family) {
    for (std::uint64_t seed = 1; seed <= 500; ++seed) {
        PodSchedule schedule(family, seed);
        schedule.run_faults();
        if (schedule.model().has_two_clusters) return true;
    }
    return false;
}

bool is_in_back_off(const ContainerStatus& container) {
    return container.is_waiting && container.has_restarted;
}

TEST(BootstrapSchedules, PodsFormOneClusterWithoutThoseThatHaveNeverStarted) {
    expect_one_cluster_of_pods({});
}

TEST(BootstrapSchedules, PodsWithAndWithoutTheAnnotationFormOneCluster) {
    expect_one_cluster_of_pods({.is_upgrading = true});
}

TEST(PendingPod, DoesNotJoinBecauseARemovedSidecarWouldUnlistIt) {
    Model model(1, DiscoveryCoverage::CompleteAndCurrent);
    const PodStatus status{.is_annotated = true, .containers = std::vector<ContainerStatus>(2)};
    Kubelet running(model, model.add(expecting_all()), status, platform::has_never_started);
    Kubelet pending(model, model.add(expecting_all()), status, platform::has_never_started);
    running.start(0);
    running.start(1);
    pending.start(0);
    pending.set_created(1, true);
    model.run_for(15s);
    ASSERT_TRUE(model.is_member(0));

    pending.set_created(1, false);
    model.cut({1});
    model.down(0);
    model.run_for(15s);
    EXPECT_EQ(model.bootstraps, 2U);
    EXPECT_FALSE(model.has_two_clusters);
}

/// A pod that ignores the rule joins as soon as its status has an address.
TEST(LeavingOutPods, WithoutTheAnnotationWouldFormASecondClusterDuringAnUpgrade) {
    const auto rule = [](const PodStatus& pod) {
        return platform::has_never_started({true, pod.is_pending, pod.containers});
    };
    EXPECT_TRUE(forms_second_cluster({.rule = rule, .is_upgrading = true, .loses_states = false}));
}

TEST(LeavingOutPods, ThatArePendingWithoutARestartWouldFormASecondCluster) {
    const auto rule = [](const PodStatus& pod) {
        return pod.is_pending && std::ranges::none_of(pod.containers, &ContainerStatus::has_restarted);
    };
    EXPECT_TRUE(forms_second_cluster({.rule = rule}));
}

/// A new process joins while the status still shows its predecessor as running. The report of that one's
/// crash then arrives, and hides a member.
TEST(LeavingOutPods, WhoseNodeHasCrashedWouldFormASecondCluster) {
    const auto rule = [](const PodStatus& pod) {
        return platform::has_never_started(pod) || is_in_back_off(pod.containers.front());
    };
    EXPECT_TRUE(forms_second_cluster({.rule = rule, .loses_states = false}));
}

TEST(LeavingOutPods, WhoseContainersHaveAllCrashedWouldFormASecondCluster) {
    const auto rule = [](const PodStatus& pod) {
        return platform::has_never_started(pod) || std::ranges::all_of(pod.containers, is_in_back_off);
    };
    EXPECT_TRUE(forms_second_cluster({.rule = rule, .loses_states = false}));
}

} // namespace
} // namespace muster::testing::bootstrap_model
