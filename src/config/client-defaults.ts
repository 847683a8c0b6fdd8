/** The defaults and limits of the SDK's options. The option types in `client` document what each one means. */

const mib = 1_048_576

export const clientDefaults = {
  bootstrap: '127.0.0.1:7092',
  clientId: 'sluice',
  rack: '',
  connectTimeoutMs: 10_000,
  refusedTimeoutMs: 1e9,
  requestTimeoutMs: 30_000,
} as const

export const producerDefaults = {
  acks: 'all',
  idempotent: true,
  compression: 'none',
  batchBytesMax: 131_072,
  lingerMs: 5,
  bufferBytesMax: 32 * mib,
  waitingCountMax: 65_536,
  deliveryTimeoutMs: 120_000,
  requestTimeoutMs: 30_000,
  transactionTimeoutMs: 60_000,
} as const

export const consumerDefaults = {
  from: 'latest',
  isolation: 'committed',
  outOfRange: 'fail',
  fetchBytesMax: mib,
  bufferBytesMax: 32 * mib,
  fetchWaitMsMax: 500,
  requestTimeoutMs: 30_000,
} as const

/** For internal readers that want the records that a log still has, such as listings and changelog restorers. */
export const remainingRecordsOptions = { ...consumerDefaults, outOfRange: 'earliest' } as const

/** Defaults of a consumer in a group. An empty string means that the option is not set. */
export const groupConsumerDefaults = {
  ...consumerDefaults,
  from: 'earliest',
  group: '',
  instanceId: '',
  assignor: 'uniform',
  commitIntervalMs: 1000,
  rebalanceTimeoutMs: 30_000,
  stuckAfterMs: 60_000,
  onEvent: (): void => undefined,
} as const

export const queueDefaults = {
  group: '',
  from: 'earliest',
  isolation: 'committed',
  lockMs: 15_000,
  stopTimeoutMs: 30_000,
  stuckAfterMs: 600_000,
  priorities: { normal: 1 },
} as const

export const streamsDefaults = {
  applicationId: '',
  stateDir: '',
  guarantee: 'exactly-once',
  commitIntervalMs: 1000,
  caughtUpCommitIntervalMs: 100,
  time: 'watermarks',
  idlePartitionMs: 2000,
  whenIdle: 'wait',
  droppedRecords: 'keep',
  acceptTimeGaps: [],
  outOfRange: 'fail',
  standbyReplicas: 0,
  cachedRowsMax: 10_000,
  cachedBytesMax: 256 * mib,
  processId: '',
  workers: 0,
  acceptChanges: [],
  onError: (): 'fail' => 'fail',
  onEvent: (): void => undefined,
} as const

/** The minimum and maximum of each numeric option. */
export const clientLimits = {
  batchBytesMax: { min: 512, max: mib },
  lingerMs: { min: 0, max: 60_000 },
  bufferBytesMax: { min: 1024, max: 64 * 1024 * mib },
  waitingCountMax: { min: 0, max: 1e9 },
  deliveryTimeoutMs: { min: 1, max: 1e9 },
  transactionTimeoutMs: { min: 1, max: 1e9 },
  fetchBytesMax: { min: 1024, max: 64 * mib },
  fetchWaitMsMax: { min: 0, max: 60_000 },
  commitIntervalMs: { min: 1, max: 1e9 },
  idlePartitionMs: { min: 0, max: 1e9 },
  standbyReplicas: { min: 0, max: 3 },
  cachedRowsMax: { min: 2, max: 1e9 },
  cachedBytesMax: { min: 1024, max: 64 * 1024 * mib },
  workers: { min: 0, max: 64 },
  rebalanceTimeoutMs: { min: 0, max: 1e9 },
  lockMs: { min: 1000, max: 3_600_000 },
  stopTimeoutMs: { min: 0, max: 1e9 },
  stuckAfterMs: { min: 1, max: 1e9 },
  connectTimeoutMs: { min: 1, max: 1e9 },
  refusedTimeoutMs: { min: 1, max: 1e9 },
  requestTimeoutMs: { min: 1, max: 1e9 },
} as const

/** The allowed values of each enumerated option. */
export const clientChoices = {
  acks: [0, 1, 'all'],
  compression: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
  assignor: ['uniform', 'range'],
  isolation: ['committed', 'uncommitted'],
  outOfRange: ['earliest', 'latest', 'fail'],
  guarantee: ['at-least-once', 'exactly-once'],
  time: ['watermarks', 'stream-time'],
  whenIdle: ['wait', 'follow-clock'],
  droppedRecords: ['keep', 'discard'],
} as const satisfies Readonly<Record<string, readonly (string | number)[]>>
