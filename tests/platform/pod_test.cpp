// SPDX-License-Identifier: Apache-2.0
// What discovery concludes from the status of a pod. manifests.py runs the advice against real controllers.
#include "platform/discovery/pod.hpp"

#include "platform/support/json.hpp"
#include <gmock/gmock.h>
#include <vector>

namespace muster::platform {
namespace {

constexpr const char* container_without_image =
    R"({"restartCount": 0, "lastState": {}, "state": {"waiting": {"reason": "ImagePullBackOff"}}})";
constexpr const char* running_container = R"({"containerID": "c", "state": {"running": {}}})";

Pod pod_with(const std::string& containers, const std::string& init_containers = "",
             const std::string& phase = "Pending", const std::string& annotation = "true") {
    const std::string text = R"({"metadata": {"annotations": {"muster/unlisted-until-started": ")" +
                             annotation + R"("}}, "status": {"phase": ")" + phase +
                             R"(", "containerStatuses": [)" + containers +
                             R"(], "initContainerStatuses": [)" + init_containers + "]}}";
    return read_pod(parse_object(text, "pod").value(), "127.0.0.2");
}

TEST(PodStart, APendingPodWithAContainerThatWasNeverCreatedHasNeverStarted) {
    EXPECT_TRUE(pod_with("").has_never_started);
    EXPECT_TRUE(pod_with(container_without_image).has_never_started);
    EXPECT_TRUE(pod_with(container_without_image, running_container).has_never_started);
    EXPECT_TRUE(pod_with(std::string{running_container} + ',' + container_without_image).has_never_started);
}

TEST(PodStart, APodWithoutTheAnnotationOrInAnotherPhaseMayHaveStarted) {
    EXPECT_FALSE(pod_with(container_without_image, "", "Pending", "false").has_never_started);
    for (const char* const phase : {"Running", "Unknown", ""})
        EXPECT_FALSE(pod_with(container_without_image, "", phase).has_never_started) << phase;
}

TEST(PodStart, APodThatIsPendingAgainMayHaveStarted) {
    for (const char* const restarted : {R"({"restartCount": 1})", R"({"lastState": {"terminated": {}}})"}) {
        EXPECT_FALSE(pod_with(restarted).has_never_started) << restarted;
        EXPECT_FALSE(pod_with(container_without_image, restarted).has_never_started) << restarted;
    }
    EXPECT_FALSE(pod_with(R"({"containerID": "c", "state": {"waiting": {}}})").has_never_started);
    EXPECT_FALSE(pod_with(R"({"state": {"terminated": {}}})").has_never_started);
    EXPECT_FALSE(pod_with(running_container, container_without_image).has_never_started);
}

TEST(PodFailure, IsTheReasonOfAContainerThatShouldRun) {
    const char* const completed = R"({"state": {"terminated": {"exitCode": 0, "reason": "Completed"}}})";
    const char* const failed = R"({"state": {"terminated": {"exitCode": 1, "reason": "Error"}}})";
    const char* const initializing = R"({"state": {"waiting": {"reason": "PodInitializing"}}})";
    EXPECT_EQ(pod_with(container_without_image, completed).failure, "ImagePullBackOff");
    EXPECT_EQ(pod_with(completed).failure, "Completed");
    EXPECT_EQ(pod_with(initializing, failed).failure, "Error");
    EXPECT_EQ(pod_with(initializing, running_container).failure, "");
}

struct PodAdvice : testing::Test {
    std::string advice() const { return advice_on_failing_pods(pods, awaited, "ns"); }

    /// Pod b is between two crashes.
    std::vector<Pod> pods{
        {.ip = "1", .name = "a", .machine = "m", .replica_set = "bad", .failure = "Error"},
        {.ip = "2", .name = "b", .machine = "n", .replica_set = "bad", .has_restarted = true},
        {.ip = "3", .name = "self", .machine = "o", .replica_set = "good"}};
    std::set<std::string> awaited{"1", "2"};
};

TEST_F(PodAdvice, ScalesDownAReplicaSetOfWhichNoPodWorks) {
    EXPECT_THAT(advice(), testing::EndsWith("`kubectl scale replicaset bad --namespace ns --replicas=0`"));
}

TEST_F(PodAdvice, ReplacesOnlyTheFailingPodIfAnotherOfItsReplicaSetMayWork) {
    const auto replaces = testing::AllOf(testing::HasSubstr("`kubectl cordon m`"),
                                         testing::EndsWith("`kubectl delete pod a --namespace ns`"));
    pods[1].is_ready = true;
    EXPECT_THAT(advice(), replaces);
    pods[1].is_ready = false;
    pods[1].has_restarted = false;
    EXPECT_THAT(advice(), replaces);
    pods[1].has_restarted = true;
    awaited = {"1"};
    EXPECT_THAT(advice(), replaces);
}

TEST_F(PodAdvice, NamesNoMachineToCordonIfPodsFailOnSeveral) {
    pods[1].failure = "Error";
    pods[2].replica_set = "bad";
    EXPECT_THAT(advice(), testing::AllOf(testing::Not(testing::HasSubstr("kubectl cordon")),
                                         testing::EndsWith("`kubectl delete pod a b --namespace ns`")));
}

TEST_F(PodAdvice, ReplacesAPodWithoutAReplicaSet) {
    pods[0].replica_set.clear();
    EXPECT_THAT(advice(), testing::EndsWith("`kubectl delete pod a --namespace ns`"));
}

TEST_F(PodAdvice, IsEmptyIfTheAwaitedPodsAreTerminatingOrReportedAsRunning) {
    pods[0].is_terminating = true;
    EXPECT_EQ(advice(), "");
}

struct SilentPodAdvice : testing::Test {
    std::string advice() const { return advice_on_silent_pods(pods, silent, "ns"); }

    std::vector<Pod> pods{{.ip = "1", .name = "a", .replica_set = "bad"},
                          {.ip = "2", .name = "b", .replica_set = "bad"},
                          {.ip = "3", .name = "c", .replica_set = "good"},
                          {.ip = "4", .name = "self", .replica_set = "good"}};
    std::set<std::string> silent{"1", "2", "3"};
};

TEST_F(SilentPodAdvice, ScalesDownOnlyAReplicaSetOfWhichNoPodReplies) {
    EXPECT_THAT(advice(), testing::EndsWith("`kubectl scale replicaset bad --namespace ns --replicas=0`"));
    silent.erase("2");
    EXPECT_EQ(advice(), "");
}

TEST_F(SilentPodAdvice, NamesASlowStartBeforeAnyCommand) {
    for (Pod& pod : pods) pod.replica_set.clear();
    EXPECT_LT(advice().find("if they are still starting, wait"), advice().find("kubectl"));
}

TEST_F(SilentPodAdvice, SparesAReplicaSetWithAReadyPod) {
    pods[1].is_ready = true;
    EXPECT_EQ(advice(), "");
}

TEST_F(SilentPodAdvice, DeletesAPodWithoutAReplicaSetAndIgnoresTerminatingOnes) {
    pods[0].is_terminating = true;
    pods[1].replica_set.clear();
    EXPECT_THAT(advice(), testing::EndsWith("`kubectl delete pod b --namespace ns`"));
}

} // namespace
} // namespace muster::platform
