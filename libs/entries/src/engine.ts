export {
  type AdaptedEngine,
  adaptEngine,
  type AnyEngine,
  type AssignedPartition,
  BEST_EFFORT_CLOSE_MS,
  type BusEngine,
  type BusLimits,
  type CallLink,
  type CallLinkListener,
  type CallRouting,
  type ChannelPattern,
  type ChannelSpec,
  type ClaimedJob,
  type ClaimRequest,
  countsCrashes,
  crashesOf,
  crashFields,
  type Dedupe,
  DEFAULT_JOB_RETENTION,
  type DelayedMessages,
  type Deliver,
  type Delivery,
  type DeliveryOrder,
  type DeliveryTransaction,
  type DispatcherEvents,
  type DispatcherOptions,
  type Engine,
  type EngineAdmin,
  type EngineCapabilities,
  type EngineCombination,
  type EngineFeatures,
  engineLogger,
  type EngineQueue,
  type EngineRole,
  type EngineCloseOptions,
  type EngineStartOptions,
  EngineWithAliases,
  type ErrorCode,
  type FailedAttempt,
  type Failures,
  type FinishedJobChange,
  type FinishingDeliveries,
  fnv1a,
  type GlobalConcurrency,
  type GlobalPermits,
  type GlobalRate,
  type GlobalRates,
  type GroupMembers,
  type GroupMove,
  type GroupSubscription,
  HEADER,
  type HistoryMode,
  historyOffset,
  type HistoryPoint,
  HistoryWatch,
  IdleWaiter,
  InboxPartition,
  type InboxPartitionOptions,
  type InspectedChannel,
  type InspectedGroup,
  INTERNAL_ID_PREFIX,
  JOB_HEADER,
  JOB_LIMITS,
  type JobChange,
  type JobCondition,
  type JobDemand,
  type JobHistory,
  jobHistoryHeader,
  type JobInfo,
  type JobLease,
  jobOptionsOf,
  type JobQuery,
  type JobRecord,
  type JobRenewal,
  type JobReport,
  type JobRetention,
  type JobScope,
  type JobSettlement,
  type JobStats,
  type JobStore,
  type JobWorker,
  type JobWorkerOptions,
  KeylessRotation,
  lacksFeature,
  type Lease,
  LeaseDispatcher,
  type LeaseDispatcherOptions,
  type LeaseMode,
  type LeaseOperation,
  type LeaseReference,
  type LeaseSource,
  type ListedChannel,
  locateJob,
  mergeJobPages,
  type MessageHeaders,
  movedPosition,
  type MoveStage,
  type MultiStateQuery,
  type OffsetRange,
  OutageLog,
  type OutgoingMessage,
  type OwnedPartition,
  OwnershipGuard,
  type Page,
  PartitionDispatcher,
  partitionLeaseMs,
  type PartitionLog,
  partitionQuery,
  type PartitionRange,
  type PendingRetry,
  type PlannedAcl,
  type PlannedGroup,
  type PlannedResources,
  type PlannedTopic,
  positionedJob,
  type PositionTarget,
  type Progress,
  type ProgressSummary,
  PublishCall,
  PublishFailed,
  type QueueMoves,
  type QueueStats,
  rangeBetween,
  type RatePermit,
  type RatePlace,
  readHistory,
  RedeliverAfter,
  type RedeliverOptions,
  type Replication,
  type ResourceUse,
  type RetrySettlement,
  type Settlement,
  SlidingWindowRates,
  StallDetector,
  type StartingWorker,
  type StoredAdmin,
  type StoredJob,
  type StoredKeys,
  type StoredMessages,
  type StoredQueue,
  type StoredSets,
  type StoredTenants,
  type Subscription,
  type SubscriptionCapacity,
  type SubscriptionMode,
  type SubscriptionOptions,
  type SubscriptionStatus,
  type TimeRange,
  TrunklineError,
  type UnfinishedMessage,
  waitAtMost,
  wrapEngine,
} from '@trunkline/bus/engine';
export type { Clock, LogFields, Logger, Random, Timer } from '@trunkline/kernel';

// Released by accident. Trunkline's own packages import these from `@trunkline/bus/engine` and `/internal`.
export {
  /** @deprecated Internal to Trunkline. */
  type AnnouncedCodec,
  /** @deprecated Internal to Trunkline. */
  type AnnouncedContract,
  /** @deprecated Internal to Trunkline. */
  type AnnouncedHandler,
  /** @deprecated Internal to Trunkline. */
  type AnnouncedOutcomes,
  /** @deprecated Internal to Trunkline. */
  type AnnouncedSend,
  /** @deprecated Internal to Trunkline. */
  type AnnouncedSettings,
  /** @deprecated Internal to Trunkline. */
  type Announcement,
  /** @deprecated Internal to Trunkline. */
  checkKindName,
  /** @deprecated Internal to Trunkline. */
  deadLetterChannels,
  /** @deprecated Internal to Trunkline. */
  decodeLimitRecord,
  /** @deprecated Internal to Trunkline. */
  HIGH_DEDUPE_PREFIX,
  /** @deprecated Internal to Trunkline. */
  highChannel,
  /** @deprecated Internal to Trunkline. */
  isJobKind,
  /** @deprecated Internal to Trunkline. */
  isPromise,
  /** @deprecated Internal to Trunkline. */
  type JournalEntry,
  /** @deprecated Internal to Trunkline. */
  kindInHeaders,
  /** @deprecated Internal to Trunkline. */
  kindNameOf,
  /** @deprecated Internal to Trunkline. */
  kindsOf,
  /** @deprecated Internal to Trunkline. */
  needsOnePartition,
  /** @deprecated Internal to Trunkline. */
  resolveLimits,
  /** @deprecated Internal to Trunkline. */
  type SharedChannels,
  /** @deprecated Internal to Trunkline. */
  sharedChannels,
  /** @deprecated Internal to Trunkline. */
  topicOfGroup,
  /** @deprecated Internal to Trunkline. */
  withLimit,
  /** @deprecated Internal to Trunkline. */
  withoutKind,
} from '@trunkline/bus/engine';
export {
  /** @deprecated Internal to Trunkline. */
  busTopics,
  /** @deprecated Internal to Trunkline. */
  carriedJob,
  /** @deprecated Internal to Trunkline. */
  checkMessage,
  /** @deprecated Internal to Trunkline. */
  DeadLetterMarkers,
  /** @deprecated Internal to Trunkline. */
  decodeResult,
  /** @deprecated Internal to Trunkline. */
  DEFAULT_MAX_REDRIVES,
  /** @deprecated Internal to Trunkline. */
  type DelayedMessage,
  /** @deprecated Internal to Trunkline. */
  delayedMessage,
  /** @deprecated Internal to Trunkline. */
  FlowIds,
  /** @deprecated Internal to Trunkline. */
  type InspectedJob,
  /** @deprecated Internal to Trunkline. */
  isDelayLog,
  /** @deprecated Internal to Trunkline. */
  JobInspector,
  /** @deprecated Internal to Trunkline. */
  JobOperator,
  /** @deprecated Internal to Trunkline. */
  manualTick,
  /** @deprecated Internal to Trunkline. */
  manualTickRecord,
  /** @deprecated Internal to Trunkline. */
  type QueueSummary,
  /** @deprecated Internal to Trunkline. */
  SCHEDULE_PREFIX,
  /** @deprecated Internal to Trunkline. */
  schedulesChannel,
  /** @deprecated Internal to Trunkline. */
  type ScheduleSummary,
  /** @deprecated Internal to Trunkline. */
  SendBatcher,
  /** @deprecated Internal to Trunkline. */
  type SendCallback,
  /** @deprecated Internal to Trunkline. */
  serviceOfSchedules,
  /** @deprecated Internal to Trunkline. */
  storedJobStatus,
  /** @deprecated Internal to Trunkline. */
  storedRecurrence,
  /** @deprecated Internal to Trunkline. */
  subscribeToJobs,
  /** @deprecated Internal to Trunkline. */
  summarizeQueue,
  /** @deprecated Internal to Trunkline. */
  summarizeSchedules,
  /** @deprecated Internal to Trunkline. */
  tickRecord,
  /** @deprecated Internal to Trunkline. */
  toDeadLetter,
} from '@trunkline/bus/internal';
