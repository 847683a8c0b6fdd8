/** Records, idempotent producers, fetch sessions and deleted prefixes. On three nodes, also leader changes and reassignments. */
import { isSuccess, type Message, numberAt, range, valuesAt } from '../message.ts'
import { type Action, type Script } from '../sequence.ts'
import { type SendOptions, type Session } from '../session.ts'
import { fetchRequest, listOffsets, produceRequest, timeoutMs } from './records.ts'

interface Partition {
  readonly index: number
  leader: number
  epoch: number
  replicas: number[]
  startOffset: number
  endOffset: number
  sequence: number
}

interface Log {
  readonly topic: string
  readonly partitions: readonly Partition[]
  readonly producer: { id: number; epoch: number }
}

/** Adds the requests of clients that have missed a leader change. */
export function staleClientsScript(s: Session): Script {
  return logScript(s, staleRequests)
}

export function logScript(s: Session, more?: (s: Session, log: Log) => Action[]): Script {
  const isReplicated = s.target.ports.length > 1
  const log: Log = {
    topic: s.name('a'),
    partitions: range(2).map((index) => ({
      index,
      leader: 1,
      epoch: 0,
      replicas: [1],
      startOffset: 0,
      endOffset: 0,
      sequence: 0,
    })),
    producer: { id: -1, epoch: 0 },
  }
  return {
    async setup() {
      await s.createTopics([log.topic], 2, isReplicated ? 2 : 1)
      if (isReplicated) await refresh(s, log)
      const request = { transactionalId: null, transactionTimeoutMs: 60_000 }
      log.producer.id = numberAt(
        await s.send('InitProducerId', request, { isExact: true }),
        'producerId',
      )
    },
    actions: [
      ...writes(s, log),
      ...reads(s, log),
      ...(isReplicated ? leaderChanges(s, log) : [fetchSession(s, log)]),
      ...(more?.(s, log) ?? []),
    ],
  }
}

/** Routes to the leader, or now and then to a node without a replica. A follower's watermarks depend on timing. */
function route(s: Session, { leader, replicas }: Partition): SendOptions {
  const other = range(s.target.ports.length)
    .map((index) => index + 1)
    .find((node) => !replicas.includes(node))
  return other !== undefined && s.chance(0.08)
    ? { node: other, input: 'wrong-node' }
    : { node: leader }
}

function writes(s: Session, { topic, partitions, producer }: Log): Action[] {
  const produce = async (isIdempotent: boolean): Promise<void> => {
    const partition = s.pick(partitions)
    const recordCount = 1 + s.int(3)
    const input =
      isIdempotent && s.chance(0.25)
        ? s.pick(
            s.hasValidWrites
              ? ['epoch-stale', 'epoch-bumped']
              : ['sequence-gap', 'sequence-repeated', 'epoch-stale', 'epoch-bumped'],
          )
        : undefined
    const epoch =
      producer.epoch +
      (input === 'epoch-bumped' ? 1 : input === 'epoch-stale' && producer.epoch > 0 ? -1 : 0)
    const sequences = {
      'sequence-gap': partition.sequence + 5,
      'sequence-repeated': Math.max(0, partition.sequence - recordCount),
      'epoch-bumped': 0,
      'epoch-stale': partition.sequence,
    }
    const baseSequence = input === undefined ? partition.sequence : sequences[input]
    const batch = {
      recordCount,
      ...(isIdempotent && { producer: { id: producer.id, epoch, baseSequence } }),
    }
    const response = await s.send('Produce', produceRequest(s, topic, partition.index, batch), {
      input,
      ...route(s, partition),
    })
    const baseOffset = numberAt(response, 'responses.partitionResponses.baseOffset')
    if (baseOffset < partition.endOffset) return
    partition.endOffset = baseOffset + recordCount
    if (!isIdempotent) return
    if (epoch > producer.epoch) for (const other of partitions) other.sequence = 0
    producer.epoch = Math.max(epoch, producer.epoch)
    partition.sequence = baseSequence + recordCount
  }
  const deleteRecords = async (): Promise<void> => {
    const partition = s.pick(partitions)
    const offset = s.int(Math.ceil(partition.endOffset / 2) + 1)
    const topics = [{ name: topic, partitions: [{ partitionIndex: partition.index, offset }] }]
    const response = await s.send('DeleteRecords', { topics, timeoutMs }, route(s, partition))
    partition.startOffset = Math.max(
      partition.startOffset,
      numberAt(response, 'topics.partitions.lowWatermark'),
    )
  }
  return [...range(5).map((index) => async () => produce(index < 3)), deleteRecords]
}

function position(s: Session, { index, epoch, startOffset, endOffset }: Partition): Message {
  const fetchOffset = Math.max(startOffset, endOffset - s.int(12))
  return { partition: index, fetchOffset, currentLeaderEpoch: s.pick([-1, epoch]) }
}

function reads(s: Session, { topic, partitions }: Log): Action[] {
  const fetch = async (): Promise<void> => {
    const partition = s.pick(partitions)
    const colocated = s.chance(0.3)
      ? partitions.filter(({ leader }) => leader === partition.leader)
      : [partition]
    await s.send(
      'Fetch',
      fetchRequest(
        s,
        topic,
        colocated.map((one) => position(s, one)),
      ),
      route(s, partition),
    )
  }
  const offsets = async (): Promise<void> => {
    const partition = s.pick(partitions)
    const currentLeaderEpoch = s.pick([-1, partition.epoch])
    await listOffsets(
      s,
      topic,
      { partitionIndex: partition.index, currentLeaderEpoch },
      route(s, partition),
    )
  }
  const endOfEpoch = async (): Promise<void> => {
    const partition = s.pick(partitions)
    const { index, epoch } = partition
    const entry = { partition: index, currentLeaderEpoch: epoch, leaderEpoch: s.int(epoch + 1) }
    await s.send(
      'OffsetForLeaderEpoch',
      { replicaId: -1, topics: [{ topic, partitions: [entry] }] },
      route(s, partition),
    )
  }
  const producers = async (): Promise<void> => {
    const partition = s.pick(partitions)
    await s.send(
      'DescribeProducers',
      { topics: [{ name: topic, partitionIndexes: [partition.index] }] },
      route(s, partition),
    )
  }
  const metadata = async (): Promise<unknown> =>
    s.send('Metadata', { topics: [{ name: topic }], allowAutoTopicCreation: false })
  return [fetch, fetch, fetch, fetch, offsets, offsets, offsets, endOfEpoch, producers, metadata]
}

/** Opens a fetch session, and continues it while records arrive. */
function fetchSession(s: Session, { topic, partitions }: Log): Action {
  return async () => {
    const options = { version: s.version('Fetch', { minVersion: 7 }) }
    const atEnd = ({ index, endOffset }: Partition): Message => ({
      partition: index,
      fetchOffset: endOffset,
    })
    const full = { ...fetchRequest(s, topic, [atEnd(partitions[0])]), sessionEpoch: 0 }
    const sessionId = numberAt(
      await s.send('Fetch', full, { ...options, isExact: true }),
      'sessionId',
    )
    const next = (sessionEpoch: number, added: Message[]): Message => ({
      ...fetchRequest(s, topic, added),
      ...(added.length === 0 && { topics: [] }),
      sessionId,
      sessionEpoch,
    })
    const forgottenTopicsData = [{ ...s.topic(topic), partitions: [0] }]
    await s.send('Fetch', next(1, [atEnd(partitions[1])]), { ...options, input: 'session-adds' })
    await s.send('Fetch', next(2, [position(s, partitions[0])]), {
      ...options,
      input: 'session-moves',
    })
    await s.send(
      'Fetch',
      { ...next(3, []), forgottenTopicsData },
      { ...options, input: 'session-forgets' },
    )
    await s.send('Fetch', next(s.pick([2, 9]), []), { ...options, input: 'session-wrong-epoch' })
    await s.send('Fetch', next(-1, []), { ...options, input: 'session-closes' })
    await s.send('Fetch', next(4, []), { ...options, input: 'session-closed' })
  }
}

function leaderChanges(s: Session, log: Log): Action[] {
  const { topic, partitions } = log
  const reassign = async (): Promise<void> => {
    const { index, replicas, leader } = s.pick(partitions)
    // A move keeps the leader, because the choice of its successor is arbitrary.
    const moved = [leader, ...[1, 2, 3].filter((node) => !replicas.includes(node))]
    const entry = { partitionIndex: index, replicas: s.chance(0.8) ? replicas.toReversed() : moved }
    const request = {
      timeoutMs,
      allowReplicationFactorChange: true,
      topics: [{ name: topic, partitions: [entry] }],
    }
    const response = await s.send('AlterPartitionReassignments', request)
    const listing = { timeoutMs, topics: [{ name: topic, partitionIndexes: [0, 1] }] }
    await s.until(
      'a reassignment',
      async () =>
        valuesAt(await s.call('ListPartitionReassignments', listing), 'topics').length === 0,
    )
    await s.send('ListPartitionReassignments', listing)
    const topicPartitions = [{ topic, partitions: [index] }]
    if (isSuccess(response))
      await s.send('ElectLeaders', { electionType: 0, topicPartitions, timeoutMs })
    await refresh(s, log)
    await awaitFollower(s, topic, partitions[index])
    await describe()
  }
  const describe = async (): Promise<unknown> =>
    s.send(
      'DescribeTopicPartitions',
      { topics: [{ name: topic }], responsePartitionLimit: 2000, cursor: null },
      { isExact: true },
    )
  return [reassign]
}

/**
 * Waits until the follower has fetched from the new leader, with a DeleteRecords that deletes nothing. In Kafka, a real
 * deletion before that fetch can time out, because the follower never learns of it.
 */
async function awaitFollower(s: Session, name: string, partition: Partition): Promise<void> {
  const topics = [{ name, partitions: [{ partitionIndex: partition.index, offset: 0 }] }]
  await s.call('DeleteRecords', { topics, timeoutMs }, { node: partition.leader })
}

function staleRequests(s: Session, { topic, partitions }: Log): Action[] {
  // The other replica has usually been the leader.
  const toFollower = async (): Promise<unknown> => {
    const partition = s.pick(partitions)
    const { index, epoch, leader, replicas } = partition
    const options = { node: replicas.find((node) => node !== leader), input: 'follower' }
    if (s.chance(0.5))
      return s.send('Produce', produceRequest(s, topic, index, { recordCount: 1 }), options)
    if (s.chance(0.5))
      return listOffsets(s, topic, { partitionIndex: index, currentLeaderEpoch: epoch }, options)
    const request = fetchRequest(s, topic, [position(s, partition)])
    return s.send('Fetch', request, options)
  }
  const staleEpoch = async (): Promise<unknown> => {
    const partition = s.pick(partitions)
    const entry = { ...position(s, partition), currentLeaderEpoch: s.int(partition.epoch + 1) }
    const options = { node: partition.leader, input: 'epoch-stale', minVersion: 9 }
    return s.send('Fetch', fetchRequest(s, topic, [entry]), options)
  }
  // The leader tells a client whose position is beyond the end of its last epoch where the logs diverge (KIP-595).
  const lastFetchedEpoch = async (): Promise<unknown> => {
    const partition = s.pick(partitions)
    const entry = {
      ...position(s, partition),
      lastFetchedEpoch: Math.max(0, partition.epoch - s.int(3)),
    }
    const options = { node: partition.leader, input: 'last-fetched-epoch', minVersion: 12 }
    return s.send('Fetch', fetchRequest(s, topic, [entry]), options)
  }
  return [toFollower, staleEpoch, lastFetchedEpoch]
}

async function refresh(s: Session, { topic, partitions }: Log): Promise<void> {
  for (const described of valuesAt((await s.awaitTopics([topic]))[0], 'partitions'))
    Object.assign(partitions[numberAt(described, 'partitionIndex')], {
      leader: described['leaderId'],
      epoch: described['leaderEpoch'],
      replicas: described['replicaNodes'],
    })
}
