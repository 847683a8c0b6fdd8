/** The life cycle of topics, and the APIs that describe topics and log directories. */
import { errorCodesOf, type Message, valuesAt } from '../message.ts'
import { type Action, type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { fetchRequest, produceRequest, timeoutMs } from './records.ts'

export function topicsScript(s: Session): Script {
  const names = ['a', 'b.c', 'b_c'].map((name) => s.name(name))
  return {
    setup: async () => s.createTopics(names.slice(0, 2), 1),
    actions: [...changes(s, names), ...descriptions(s, names), ...descriptions(s, names)],
  }
}

function changes(s: Session, names: readonly string[]): Action[] {
  const change = async (api: string, request: Message): Promise<void> => {
    const response = await s.send(api, { ...request, timeoutMs })
    if (errorCodesOf(response).includes(0)) await s.awaitTopics([...names, s.name('unknown')])
  }
  const create = async (): Promise<void> => {
    const placement = s.chance(0.3)
      ? {
          numPartitions: -1,
          replicationFactor: -1,
          assignments: [{ partitionIndex: 0, brokerIds: [1] }],
        }
      : { numPartitions: 1 + s.int(2), replicationFactor: 1 }
    const configs = s.chance(0.3) ? [{ name: 'retention.ms', value: '86400000' }] : []
    await change('CreateTopics', {
      topics: [{ name: s.pick(names), ...placement, configs }],
      validateOnly: s.chance(0.4),
    })
  }
  const createInvalid = async (): Promise<unknown> => {
    const [input, name] = s.pick(
      Object.entries({
        dot: '.',
        dots: '..',
        space: s.name('a b'),
        accent: s.name('é'),
        longest: s.name('x').padEnd(249, 'x'),
        long: s.name('x').padEnd(250, 'x'),
      }),
    )
    const topics = [{ name, numPartitions: 1, replicationFactor: 1 }]
    if (s.chance(0.5)) return s.send('Metadata', { topics }, { input: `name=${input}` })
    return s.send(
      'CreateTopics',
      { topics, timeoutMs, validateOnly: true },
      { input: `name=${input}`, maxVersion: 4 },
    )
  }
  const remove = async (): Promise<void> => {
    const name = s.pick(names)
    const topics = [s.chance(0.5) ? { name } : { name: null, topicId: s.topicId(name) }]
    await change('DeleteTopics', { topics, topicNames: [name] })
  }
  const grow = async (): Promise<void> => {
    const assignments = s.chance(0.3) ? [{ brokerIds: [1] }] : null
    await change('CreatePartitions', {
      topics: [{ name: s.pick(names), count: 1 + s.int(3), assignments }],
      validateOnly: s.chance(0.5),
    })
  }
  const elect = async (): Promise<unknown> =>
    s.send('ElectLeaders', {
      electionType: s.int(2),
      topicPartitions: [{ topic: s.pick(names), partitions: [0] }],
      timeoutMs,
    })
  const reassign = async (): Promise<unknown> => {
    const partitions = [{ partitionIndex: 0, replicas: [1] }]
    return s.send('AlterPartitionReassignments', {
      timeoutMs,
      allowReplicationFactorChange: true,
      topics: [{ name: s.pick(names), partitions }],
    })
  }
  const move = async (): Promise<unknown> => {
    const path = valuesAt(await s.call('DescribeLogDirs', { topics: [] }), 'results.logDir').at(0)
    return s.send('AlterReplicaLogDirs', {
      dirs: [{ path, topics: [{ name: s.pick(names), partitions: [0] }] }],
    })
  }
  return [create, create, createInvalid, remove, grow, elect, reassign, move]
}

function descriptions(s: Session, names: readonly string[]): Action[] {
  const metadata = async (): Promise<unknown> => {
    const version = s.version('Metadata')
    const name = s.pick(names)
    const topics = [
      version >= 12 && s.chance(0.5) ? { name: null, topicId: s.topicId(name) } : { name },
    ]
    return s.send(
      'Metadata',
      { topics, allowAutoTopicCreation: false, includeTopicAuthorizedOperations: s.chance(0.5) },
      { version },
    )
  }
  const partitions = async (): Promise<unknown> => {
    const cursor = s.chance(0.3) ? { topicName: names[s.int(2)], partitionIndex: s.int(2) } : null
    const request = {
      topics: names.map((name) => ({ name })),
      responsePartitionLimit: s.pick([1, 2, 2000]),
      cursor,
    }
    return s.send('DescribeTopicPartitions', request)
  }
  return [
    metadata,
    partitions,
    async () => s.send('DescribeLogDirs', { topics: [{ topic: s.pick(names), partitions: [0] }] }),
    async () =>
      s.send('ListPartitionReassignments', {
        timeoutMs,
        topics: [{ name: s.pick(names), partitionIndexes: [0] }],
      }),
    async () => s.send('Produce', produceRequest(s, s.pick(names), s.int(2), { recordCount: 1 })),
    async () =>
      s.send('Fetch', fetchRequest(s, s.pick(names), [{ partition: s.int(2), fetchOffset: 0 }])),
  ]
}
