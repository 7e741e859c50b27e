// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The tests that keep their own settings under MUSTER_TEST_FAIR_QUEUES (io_loops_switch.cpp).
///
/// Each group says why its tests expect nodes without fair-queues. A lost tell, or a wrong order for one
/// recipient, is a defect and does not belong here.
#include <array>

namespace muster::test {

/// Shell patterns for the whole name of a test.
inline constexpr std::array fair_queues_exceptions{
    // These choose the setting for each node.
    "*WithoutFairQueues*",
    "PausedRecipient.HoldsTheLaneOfAPeerWithoutTheSetting",
    "*/FlushOnLeave.*",

    // These expect a full mailbox to hold its whole lane at once. With the setting, the mailbox takes a burst
    // and then pauses only its recipient.
    "*/LaneDeadlocks.SlowMailboxesAreNoDeadlockUntilTheyStop/*",
    "FullQueues.AMailboxWithBackpressureIsNamedWithBothEndsOfItsLane",
    "Mailboxes.PauseTheLaneWithinOneBatchAndLoseNothing",
    "Mailboxes.PauseNeitherOtherPeersNorOtherLanes",
    "Mailboxes.AHandlerThatEndsItselfDropsTheRestAndOpensTheLane",
    "Mailboxes.AStoppedExecutorOpensTheLaneAfterItsTimeoutAndMayRunAgain",
    "TimedOutSessions.FailTheAsksThatThePeerHasReceivedButNotDelivered",
    "Workers.AStalledOneHoldsUpNoOtherUntilItsRecipientIsFull",
    "Workers.LocalTellsWaitForAFullMailboxOnAnExecutor",

    // These expect one order across several recipients. The reply to each ask has a recipient of its own.
    "*/Tells.OfATellerArriveInOrderWithThoseThatGoByThemselves/*",
    "TransportThreads.ShareActorAddressesAndWhatTheyCache",
    "Workers.ALocalTellDoesNotOvertakeOneThatWaits",
    "Workers.GatheredTellsOutliveTheirAddressesAndAFullQueueLosesNone",
    "ZeroCopy.NoFormOfReplyIsCopiedEvenIfItWaitsForRoom",

    // These count the replies that wait. With the setting, the first of them does not yet stop the asks.
    "WaitingReplies.FailTheirAsksAtTheDeadline",
    "WaitingReplies.PauseAMailboxOnlyForTheirOwnPeer",
    "WaitingReplies.DoNotExtendTheShutdownDeadline",

    // These expect the exact limit of a queue, to which the express queue and the reserve of large tells add.
    "*/Association.AnswersFullAtItsByteLimitAndQueuesAgainWhenThereIsRoom/*",
    "*/LargeTells.APeerThatStopsReadingCostsTheSenderItsLimits/*",
    "*/WaitingTell.ToAnAddressThatDoesNotAnswerEndsAfterTheConnectDeadline/*",

    // These expect the default features in the handshake, or the default socket options.
    "*/Agreement.TheReplyPutsInForceWhatBothSidesOffer/*",
    "*/Agreement.TheHelloSaysWhatThisBuildOffers/*",
    "*/CongestionControl.HasLittleToSendAtBothEndsOfALinkSoThatAHeartbeatIsNotHeldUp/*",
};

/// The tests that get fair-queues, but not bounded-backlogs.
inline constexpr std::array bounded_backlogs_exceptions{
    // These choose the setting for each node.
    "BoundedBacklog*",

    // These put a burst into a small mailbox, and expect that only its bytes limit it.
    "AsksBesideABacklog.GetOnlyOneOfSixteenCallsDuringALeaveHoweverLongTheyHaveWaited",
    "AsksBesideABacklog.LetAMailboxCatchUpAfterAPause",
    "MailboxThreads.*",
    "OverloadedMailbox.IsWorkedOffByALeaveWhichPausesNoOtherRecipient",
    "PausedRecipient.FirstTakesABurstThatFitsIntoTheQueue",

    // These expect a burst to shrink while the overload lasts.
    "AsksBesideABacklog.WaitForAnEarlierTellOfTheirSenderAndPassOnceThatIsHandled",
    "OverloadedMailbox.KeepsLittleMoreThanItsLimitAheadOfASecondSenderWhileTheOverloadLasts",
};

} // namespace muster::test
