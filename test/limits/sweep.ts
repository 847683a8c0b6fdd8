/** Fills each list of each request up to the item limit, sends it to a node with a 256 MB heap, and checks that the node survives. */
import { randomUUID } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../src/app/sdk/index.ts'
import { concatBytes } from '../../src/base/bytes.ts'
import { type ApiName, apis, apisOfBrokers } from '../../src/protocol/core/api/apis.ts'
import { bytesPerItem, itemCountMaxOf } from '../../src/protocol/core/api/request-limits.ts'
import { type Kind } from '../../src/protocol/core/api/shape.ts'
import { codecOf } from '../../src/protocol/kafka/core/codecs.ts'
import { consumerSubscription } from '../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import { WireWriter } from '../../src/protocol/kafka/core/writer.ts'
import { mappings } from '../../src/protocol/grpc/mapping/table.ts'
import {
  kafkaFrame,
  type KafkaList,
  kafkaLists,
  kafkaRequest,
  shapePaths,
  shapeValue,
} from './large-requests.ts'
import {
  createTopic,
  itemCountMax,
  sendGrpc,
  sendHttp,
  sendKafka,
  type SmallNode,
  startSmallNode,
} from './small-node.ts'

/** How many characters of the node's log are reported for a failed case. */
const logTailLength = 4000

/** The number of items reserved for the rest of the request. */
const marginCount = 100

/** Without these fields, a heartbeat or a join is rejected before its lists are read. Other requests ignore them. */
function joinFields(): object {
  return { groupId: randomUUID(), rebalanceTimeoutMs: 100, sessionTimeoutMs: 6000 }
}

export interface SweepCase {
  readonly name: string
  readonly countMax: number
  /** Builds a request whose list has `count` elements, and returns the function that sends it. */
  readonly build: (count: number) => (node: SmallNode) => Promise<string>
}

function listOf<T>(length: number, element: (index: number) => T): T[] {
  return Array.from({ length }, (_, index) => element(index))
}

export function grpcCase(api: ApiName, path: readonly string[]): SweepCase {
  return {
    name: `grpc ${api} ${path.join('.')}`,
    countMax: itemCountMaxOf(mappings[api].method, itemCountMax) - marginCount,
    build: (count) => {
      const leaf = (kind: Kind): unknown =>
        kind.is === 'list'
          ? listOf(count, (index) => shapeValue(kind.of, undefined, index))
          : Object.fromEntries(listOf(count, (index) => [`k${index}`, 'v']))
      const request = {
        ...(shapeValue(apis[api].request, { path, leaf }) as object),
        ...joinFields(),
      }
      return async (node) => sendGrpc(node, api, request)
    },
  }
}

function grpcCases(): readonly SweepCase[] {
  return apisOfBrokers().flatMap((api) =>
    shapePaths(apis[api].request, ({ is }) => is === 'list' || is === 'dictionary').map((path) =>
      grpcCase(api, path),
    ),
  )
}

/** The subscription in a JoinGroup request is opaque bytes, so only its size counts toward the item limit. */
const subscriptionCase: SweepCase = {
  name: 'grpc join-group subscription',
  countMax: Math.floor(((itemCountMax - marginCount) * bytesPerItem) / 6),
  build: (count) => {
    const to = new WireWriter()
    to.int16(0)
    const topics = listOf(count, (at) => at.toString(36))
    codecOf(consumerSubscription, consumerSubscription.fields, 0).write(to, { topics } as never)
    const request = {
      ...(shapeValue(apis['join-group'].request, undefined) as object),
      ...joinFields(),
      memberId: '',
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: concatBytes(to.finish()) }],
    }
    return async (node) => sendGrpc(node, 'join-group', request)
  },
}

function kafkaCase(list: KafkaList, isRepeated: boolean): SweepCase {
  return {
    name: `kafka ${list.api.name} v${list.version} ${list.path.join('.')}${isRepeated ? ' repeated' : ''}`,
    countMax: itemCountMaxOf(list.api.name, itemCountMax) - marginCount,
    build: (count) => {
      const request = kafkaRequest(list, (element) =>
        listOf(count, (index) => element(isRepeated ? 0 : index)),
      )
      // A Produce request with the default, acks=0, gets no response.
      const frame = kafkaFrame(list, { ...request, ...joinFields(), acks: 1 })
      return async (node) => sendKafka(node, frame)
    },
  }
}

/**
 * Covers each list in its last version, where nearly all elements refer to something that does not exist. Also covers
 * each partition list in its first version, which uses topic names instead of IDs: once with distinct partitions, and
 * once repeating the partition that exists.
 */
function kafkaCases(): readonly SweepCase[] {
  const onePerPath = (lists: readonly KafkaList[]): readonly KafkaList[] => [
    ...new Map(lists.map((one) => [`${one.api.name} ${one.path.join('.')}`, one])).values(),
  ]
  const partitionLists = kafkaLists().filter(({ path }) =>
    (path.at(-1) ?? '').startsWith('partition'),
  )
  const cases = [
    ...onePerPath(kafkaLists()).map((list) => kafkaCase(list, false)),
    ...onePerPath(partitionLists.toReversed()).flatMap((list) => [
      kafkaCase(list, false),
      kafkaCase(list, true),
    ]),
  ]
  return [...new Map(cases.map((one) => [one.name, one])).values()]
}

const records = 'POST /api/v1/topics/t/records'
const versions = 'POST /subjects/t-value/versions'
const members = (count: number): object => Object.fromEntries(listOf(count, (at) => [`k${at}`, '']))

/**
 * Each row has a route, the name of the list in its body, the items per element, and a function that builds the body. A
 * schema is a string, so only its size limits it.
 */
const httpBodies: readonly (readonly [string, string, number, (count: number) => object])[] = [
  [records, 'records', 2, (count) => ({ records: listOf(count, () => ({ value: '' })) })],
  [records, 'headers', 1, (count) => ({ records: [{ value: '', headers: members(count) }] })],
  ['POST /api/v1/topics', 'config', 1, (count) => ({ name: 'u', config: members(count) })],
  [
    versions,
    'references',
    4,
    (count) => ({
      schema: '"int"',
      references: listOf(count, (at) => ({ name: `n${at}`, subject: `s${at}`, version: 1 })),
    }),
  ],
  [
    versions,
    'Avro symbols',
    1,
    (count) => ({
      schema: JSON.stringify({ type: 'enum', name: 'E', symbols: Object.keys(members(count)) }),
    }),
  ],
  [
    'POST /subjects/json/versions',
    'JSON subschemas',
    1,
    (count) => ({
      schemaType: 'JSON',
      schema: JSON.stringify({ anyOf: listOf(5 * count, () => ({})) }),
    }),
  ],
  [
    'POST /subjects/protobuf/versions',
    'Protobuf messages',
    1,
    (count) => ({
      schemaType: 'PROTOBUF',
      schema: listOf(count, (at) => `message M${at.toString(36)}{}`).join(''),
    }),
  ],
]

function httpCases(): readonly SweepCase[] {
  return httpBodies.map(([route, list, itemCount, bodyOf]) => ({
    name: `http ${route} ${list}`,
    countMax: Math.floor((itemCountMax - marginCount) / itemCount),
    build: (count) => {
      const body = JSON.stringify(bodyOf(count))
      return async (node) => sendHttp(node, route, body)
    },
  }))
}

export interface SweepOptions {
  /** Selects cases by name. */
  readonly filter: RegExp
  /** The number of connections that send each request concurrently. */
  readonly connectionCount: number
}

/** Reports a line for each case, and returns the names of those that failed. */
export async function sweep(
  { filter, connectionCount }: SweepOptions,
  report: (line: string) => void,
): Promise<readonly string[]> {
  const cases = [...grpcCases(), subscriptionCase, ...kafkaCases(), ...httpCases()]
  const failed: string[] = []
  let node = await startLoadedNode()
  try {
    for (const one of cases.filter(({ name }) => filter.test(name))) {
      await createTopic(node) // an earlier case may have deleted it
      const startMs = performance.now()
      const outcomes = await sendLargest(node, one, connectionCount)
      const isLive = (await sendHttp(node, 'GET /livez')).startsWith('200')
      const isPassed = isLive && !outcomes.some((outcome) => outcome.startsWith('no response'))
      const ms = Math.round(performance.now() - startMs)
      const outcome = outcomes.find((each) => !each.startsWith('THROTTLED')) ?? 'THROTTLED'
      report(`${isPassed ? 'ok' : 'FAILED'} ${one.name} (${ms} ms): ${outcome.slice(0, 80)}`)
      // Stored topologies would fill the groups' memory budget, and later cases would be rejected unread.
      if (isPassed && !one.name.includes('topology.')) continue
      if (!isPassed) {
        failed.push(one.name)
        report((await readFile(join(node.dir, 'node-1', 'node.log'), 'utf8')).slice(-logTailLength))
      }
      await node[Symbol.asyncDispose]()
      node = await startLoadedNode()
    }
  } finally {
    await node[Symbol.asyncDispose]()
  }
  return failed
}

/** Where a list has a separate, lower limit, the request is sent again at that limit. */
async function sendLargest(
  node: SmallNode,
  { countMax, build }: SweepCase,
  connectionCount: number,
): Promise<readonly string[]> {
  const sendAll = async (count: number): Promise<readonly string[]> => {
    const send = build(count)
    return Promise.all(listOf(connectionCount, async () => send(node)))
  }
  const outcomes = await sendAll(countMax)
  const lower = /the limit is (\d{4,})/.exec(outcomes.join())?.[1]
  return lower === undefined ? outcomes : sendAll(Number(lower) - marginCount)
}

/** Turns the schema registry on and waits for the coordinators, so that no case is rejected before its lists are read. */
async function startLoadedNode(): Promise<SmallNode> {
  const node = await startSmallNode()
  for (const type of ['group', 'transaction'])
    await sendGrpc(node, 'find-coordinator', { type, keys: ['t'] })
  const client = new Client({ bootstrap: node.bootstrap })
  await client.admin.schemas.takeOver().finally(async () => client.close())
  for (const api of ['list-groups', 'list-transactions'] as const)
    for (let left = 300; left > 0 && (await sendGrpc(node, api, {})) !== 'ok'; left--)
      await sleep(100)
  return node
}
