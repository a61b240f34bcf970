// The shapes of the API's answers (man/api*.md), and of a view. This module has no code.

/** @import { Api } from "./api.js" */
/** @import { Child } from "./dom.js" */
/** @import { Rates } from "./rates.js" */
/** @import { Rights } from "./rights.js" */

/** @typedef {number | string} Wide An integer that is text if a double cannot hold it. */

/**
 * @typedef {object} Context What every view and action works with.
 * @property {Api} api
 * @property {string} namespace The one in which `api` works.
 * @property {Rights} rights
 * @property {Rates} rates
 * @property {() => void} redraw Draws the page from what has been loaded.
 * @property {() => void} refresh Loads the view's data now.
 */

/**
 * @typedef {object} View
 * @property {string} title
 * @property {(signal: AbortSignal) => Promise<void>} load Is called for every refresh.
 * @property {() => Child} draw
 * @property {string[]} [loadsOn] The parameters of the URL on which `load` depends.
 * @property {() => void} [invalidate] Makes the next `load` repeat what it otherwise skips.
 */

/**
 * @typedef {object} FailureSummary
 * @property {number} failedAttemptNum
 * @property {number} [countedFromTimeMs]
 * @property {number} [lastFailureTimeMs]
 * @property {number} [lastDropTimeMs]
 * @property {boolean} [dropsAccepted]
 */

/** @typedef {{reason: string, msgNum: number}[]} DropList */

/**
 * @typedef {object} Failures What queues and subscriptions have in common.
 * @property {DropList} [dropList]
 * @property {number} [droppedMsgNum] Of a subscription; includes drops without a reason.
 * @property {FailureSummary} [failureSummary]
 */

/**
 * @typedef {object} Queue
 * @property {string} queueId
 * @property {string} queueName
 * @property {number} activeMsgNum
 * @property {number} inactiveMsgNum
 * @property {number} delayMsgNum
 * @property {number} minMsgTime
 * @property {number} [sentMsgNum]
 * @property {number} [consumerNum] In lists.
 * @property {boolean} [takesDeadLetters]
 * @property {DropList} [dropList]
 * @property {FailureSummary} [failureSummary]
 * @property {boolean} [paused] In lists.
 * @property {string} [deadLetterQueueName]
 */

/**
 * @typedef {object} QueueExtras
 * @property {number} createTime
 * @property {number} rewindMsgNum
 * @property {number} rewindSeconds
 * @property {boolean} [rewindAuto]
 * @property {number} [rewindSinceTimeMs]
 * @property {number} [rewindBytes]
 * @property {number} [undecidedMsgNum]
 * @property {number} [retryMsgNum]
 * @property {number} [pauseSeconds]
 * @property {number} [maxInFlight]
 * @property {number} [maxMsgPerHour]
 * @property {number} [maxBurst]
 * @property {boolean} fifo
 * @property {boolean} trace
 * @property {boolean} [priorities]
 * @property {boolean} [fair]
 * @property {boolean} [results]
 * @property {{deadLetterQueueName: string}} [deadLetterPolicy]
 * @property {{queueName: string}[]} [deadLetterSource]
 */

/** @typedef {Queue & QueueExtras} QueueDetails */

/**
 * @typedef {object} Topic
 * @property {string} topicId
 * @property {string} topicName
 * @property {number} [sentMsgNum]
 * @property {number} [subscriptionCount]
 */

/** @typedef {Topic & {filterType: number, trace: boolean}} TopicDetails */

/**
 * @typedef {object} Subscription
 * @property {string} subscriptionId
 * @property {string} subscriptionName In this console always TOPIC.NAME.
 * @property {"pull" | "queue" | "http" | "function" | "cmq"} protocol
 * @property {string} endpoint
 * @property {number} msgCount
 * @property {number} deliveredMsgNum
 * @property {number} deadLetterMsgNum
 * @property {number} droppedMsgNum
 * @property {DropList} [dropList]
 * @property {FailureSummary} [failureSummary]
 * @property {string} [failure]
 * @property {number} [failingSince]
 * @property {number} [nextAttemptTime]
 * @property {string[]} [filterTag]
 * @property {string[]} [bindingKey]
 * @property {boolean} [hasFilterPolicy] In lists.
 * @property {string} [filterPolicy]
 * @property {string} [deadLetterQueueName]
 * @property {string} [snsConfirmation]
 * @property {string} [headersDigest]
 * @property {string} [basicAuthDigest]
 * @property {string} [notifyContentFormat]
 * @property {string} [contentType]
 * @property {boolean} [paused] In lists.
 * @property {number} [pauseSeconds]
 */

/**
 * @typedef {object} Message
 * @property {string} msgId
 * @property {number} sequence
 * @property {string} phase
 * @property {string} msgBody
 * @property {string} [msgBodyBase64]
 * @property {string} [bodyChecksum]
 * @property {number} enqueueTime
 * @property {number} dequeueCount
 * @property {number} [visibleTime]
 * @property {number} [rewindableUntil]
 * @property {string} [routingKey]
 * @property {string[]} [msgTag]
 * @property {string} [msgGroup]
 * @property {number} [msgPriority]
 * @property {Record<string, string>} [msgAttributes]
 * @property {string} [originalQueueName]
 * @property {number} [originalDequeueCount]
 * @property {string} [deadLetterReason]
 * @property {string} [deadLetterStderr]
 * @property {string} [lastError]
 * @property {number} [msgCopy]
 * @property {boolean} [blocked]
 * @property {Holder} [holder]
 * @property {number} [inFlightSeconds]
 * @property {boolean} [isJob] Whether its queue keeps results. The console adds this.
 * @property {boolean} [isFifo] Whether it is in a FIFO queue. The console adds this, too.
 */

/** @typedef {{consumerName: string, address: string, keyId: string, program: string}} Holder */

/** @typedef {{msgInfoList: Message[], nextSequence?: number}} MessagePage */

/**
 * @typedef {Record<"jobNum" | "finishedJobNum" | "succeededJobNum" | "collectedJobNum", number>
 *   & {ticket: string, owner?: string, storedBytes?: number, ageSeconds?: number}
 *   & {haltAfter?: number, unchangedSeconds?: number}} Ticket
 */

/**
 * @typedef {Record<"msgId" | "bodyStart" | "outcome" | "reason", string> & {inputBase64?: string}
 *   & {job: number, attempts: number, outputCut?: boolean, stderr?: string}
 *   & {inFlightSeconds?: number, exitStatus?: number}} JobResult
 */

/**
 * @typedef {object} TraceEvent
 * @property {number} time In milliseconds.
 * @property {string} event
 * @property {string} queueName
 * @property {string} clientIp
 * @property {string} secretId
 * @property {string} detail
 */

/**
 * @typedef {object} ClusterNode
 * @property {string} id
 * @property {number} number
 * @property {string} [name]
 * @property {string} endpoint
 * @property {string} zone
 * @property {"leader" | "voter" | "learner" | "spare"} role
 * @property {"up" | "down" | "catching up"} state
 * @property {number} lag
 * @property {boolean} in_sync
 * @property {string} progress
 * @property {string} digest
 * @property {number} [shard]
 * @property {string} [duty]
 * @property {number} [disk_free_bytes]
 * @property {number} [disk_reserve_bytes]
 * @property {boolean} [disk_low]
 * @property {number} [certificate_expires]
 * @property {string} [backup_state]
 * @property {number} [backup_lag_ms]
 * @property {number} [ack_us] A follower's time to acknowledge.
 * @property {string} [backup_key_id]
 * @property {string} [backup_key_name]
 * @property {string} [backup_key_revoked]
 */

/**
 * @typedef {object} Shard
 * @property {number} id
 * @property {string} stage
 * @property {number} parent
 * @property {string} leader "0" if there is none.
 * @property {number} copies_in_sync
 * @property {number} queues
 * @property {number} messages
 * @property {number} stored_bytes
 * @property {number} outbox_messages
 * @property {number} busy_percent
 * @property {number} disk_percent
 * @property {string} split
 * @property {boolean} recovering
 */

/**
 * @typedef {object} Cluster
 * @property {ClusterNode[]} nodes
 * @property {{id: number, leader: string, term: number}[]} groups
 * @property {number} format_version
 * @property {Shard[]} [shards]
 * @property {{replicas: number}} [settings]
 */

/**
 * @typedef {Pick<ClusterNode, "id" | "number" | "name" | "endpoint" | "zone">
 *   & {connected: boolean}} Peer
 */

/**
 * @typedef {object} NodeFacts What the node that serves the page knows without a leader.
 * @property {string} clusterId
 * @property {string} clusterLabel
 * @property {string} version
 * @property {boolean} development
 * @property {string} nodeId
 * @property {Key} key Only its id, namespace and rights.
 * @property {Peer[]} [nodeList]
 */

/**
 * @typedef {object} Finding
 * @property {string} finding
 * @property {"critical" | "warning" | "suggestion"} severity
 * @property {boolean} [attention] Not all is well, whatever the severity.
 * @property {string} what
 * @property {string} why
 * @property {string} remedy
 * @property {string} subjectType
 * @property {string} subject
 * @property {string} namespace Empty if it is about the cluster.
 * @property {number} more How many others of its kind the broker has left out.
 */

/**
 * @typedef {object} Schedule
 * @property {string} scheduleName
 * @property {string} queueName
 * @property {string} msgBody
 * @property {number} intervalSeconds
 * @property {string} cronExpression
 * @property {string} timeZone
 * @property {number} nextTime
 * @property {number} sentMsgNum
 * @property {number} missedMsgNum
 * @property {string} failure
 */

/**
 * @typedef {object} Key
 * @property {string} keyId
 * @property {string} [keyName]
 * @property {string} [originKeyId] The id of the first key of its rotations.
 * @property {string} [successorKeyId]
 * @property {string} namespaceName
 * @property {string} description
 * @property {boolean} enabled
 * @property {string} role
 * @property {string[]} allow
 * @property {string} parentKeyId
 * @property {boolean} [temporary] DescribeNode has this in place of `parentKeyId`.
 * @property {boolean} console
 * @property {number} [expireTimeMs]
 * @property {number} [lastUseTimeMs]
 */

/**
 * @typedef {object} Namespace
 * @property {string} namespaceName
 * @property {string} namespaceId
 * @property {number} queueNum
 * @property {number} topicNum
 * @property {number} keyNum
 * @property {number} storedBytes
 * @property {number} subscriptionNum
 * @property {number} scheduleNum
 * @property {number} delayedNum
 * @property {string} [quotaScope]
 * @property {boolean} [suspended]
 * @property {Wide} [maxSubscriptions]
 * @property {Wide} [maxSchedules]
 * @property {Wide} [maxDelayed]
 * @property {Wide} [maxQueues]
 * @property {Wide} [maxTopics]
 * @property {Wide} [maxKeys]
 * @property {Wide} [maxBytes]
 * @property {Wide} [messagesPerSecond]
 * @property {Wide} [controlPerSecond]
 * @property {string[]} [shardList]
 */

/**
 * @typedef {object} AuditRecord
 * @property {Wide} number
 * @property {number} timeMs
 * @property {string} namespaceName
 * @property {string} keyId
 * @property {string} [keyLabel]
 * @property {string} [parentKeyId]
 * @property {string} client
 * @property {string} actionName
 * @property {string} target
 * @property {string} detail
 */

export {};
