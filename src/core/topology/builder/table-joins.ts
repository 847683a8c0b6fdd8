/**
 * Adds table-table joins to the graph: primary-key joins, and foreign-key joins (KIP-213) with their subscription and
 * response topics.
 */
import { checkName, storeNameOf } from '../graph.ts'
import {
  propagateRightChanges,
  responseSerde,
  receiveSubscriptions,
  resolveResponses,
  subscribe,
  subscriptions,
  subscriptionSerde,
  type SubscriptionResponse,
} from '../operators/foreign-key-join.ts'
import { joinedWindows } from '../operators/suppress.ts'
import { joinedPlan, joinedTable, joinTable, type JoinSide } from '../operators/table-join.ts'
import { keepingPlan, tableSource, storesOf } from '../operators/table.ts'
import { writeTopic, type TopicSink } from '../operators/topics.ts'
import { tableStore } from '../stores/table-store.ts'
import { type Faces, type ForeignKey, type KTable, type MaybeStored } from './faces.ts'
import { checkPartner, needSerde, readInternal, type TableFace } from './plans.ts'

type JoinKind = 'join' | 'leftJoin' | 'outerJoin'
type Joiner = (one: unknown, other: unknown, key: unknown) => unknown
type Face = TableFace<unknown, unknown>
type TableJoinOptions = MaybeStored<unknown> &
  Partial<ForeignKey<unknown, unknown, unknown, unknown>>

/** Adds a table join. Values are untyped here, because the `KTable` overloads have already checked them. */
export function joinTables<K, V>(
  faces: Faces,
  kind: JoinKind,
  table: TableFace<K, V>,
  join: {
    readonly other: KTable<unknown, unknown>
    readonly joiner: Joiner
    readonly options: unknown
  },
): KTable<K, unknown> {
  const left = table as unknown as Face
  checkPartner(left.graph, join.other, kind)
  const options = (join.options ?? {}) as TableJoinOptions
  const joined =
    options.foreignKey === undefined
      ? byKey(kind, left, join.other.plan, { joiner: join.joiner, options })
      : byForeignKey(kind, left, join.other.plan, {
          joiner: join.joiner,
          options,
          foreignKey: options.foreignKey,
        })
  return faces.table(joined as unknown as TableFace<K, unknown>)
}

interface TableJoin {
  readonly joiner: Joiner
  readonly options: TableJoinOptions
}

function byKey(kind: JoinKind, left: Face, right: Face, { joiner, options }: TableJoin): Face {
  const { graph } = left
  const name = graph.nameFor(kind, options.name ?? options.store)
  const sideOf = (face: Face, isWanted: boolean): JoinSide<unknown, unknown> => {
    if (isWanted) face.rows.wantOld(true)
    return { plan: face.rows, view: face.rows.view(), isWanted }
  }
  const one = sideOf(left, kind !== 'join')
  const other = sideOf(right, kind === 'outerJoin')
  const key = left.key ?? right.key
  const store =
    options.store === undefined
      ? undefined
      : tableStore(
          checkName(options.store, 'a store'),
          needSerde(key, name, 'keys'),
          needSerde(options.value, name, 'values'),
        )
  const rows = joinedPlan(one, other, joiner, store)
  const functions = [joiner]
  const parents = [
    graph.add(joinTable(one, other, joiner, rows), {
      name: `${name}-left`,
      parents: [left.node],
      stores: () => other.view.stores(),
      functions,
    }),
    graph.add(
      joinTable<unknown, unknown, unknown, unknown>(
        other,
        one,
        (value, partner, rowKey) => joiner(partner, value, rowKey),
        rows,
      ),
      { name: `${name}-right`, parents: [right.node], stores: () => one.view.stores(), functions },
    ),
  ]
  const node = graph.add(joinedTable(rows, key), { name, parents, stores: () => storesOf(rows) })
  const topics = [...new Set([...left.topics, ...right.topics])]
  graph.coPartitions.push({ operator: name, topics })
  return {
    type: 'table',
    graph,
    node,
    key,
    value: options.value,
    topics,
    rows,
    closesAfterMs: left.closesAfterMs,
    windows: joinedWindows(left.windows, right.windows),
  }
}

function byForeignKey(
  kind: JoinKind,
  left: Face,
  right: Face,
  join: TableJoin & { readonly foreignKey: (value: unknown, key: unknown) => unknown },
): Face {
  const { joiner, options, foreignKey } = join
  const { graph } = left
  const store = storeNameOf(graph, kind, options)
  const name = graph.nameFor(kind, options.name ?? store)
  const key = needSerde(left.key, name, 'keys')
  const partnerKey = needSerde(right.key, name, 'keys')
  const partner = needSerde(right.value, name, 'values')
  const value = needSerde(left.value, name, 'values')
  left.rows.wantOld(true)
  const leftView = left.rows.view()
  const rightView = right.rows.view()
  const shape = { plan: left.rows, value, isLeft: kind === 'leftJoin' }
  const functions = [joiner, foreignKey]

  const subscriptionTopic = {
    name: `${store}-subscriptions`,
    key: partnerKey,
    value: subscriptionSerde<unknown>(key),
  }
  const known = subscriptions(`${store}-subscriptions`, key, partnerKey)
  const subscribing = graph.add(subscribe({ ...shape, foreignKey, partnerKey }), {
    name: `${name}-subscribe`,
    parents: [left.node],
    functions,
  })
  writeInternal(left, subscriptionTopic, {
    operator: name,
    parents: [subscribing],
    isResponse: false,
  })
  const respondNode = graph.add(receiveSubscriptions(known, rightView), {
    name: `${name}-answer`,
    parents: [readInternal(graph, subscriptionTopic)],
    stores: () => [known, ...rightView.stores()],
  })
  const rightChangeNode = graph.add(propagateRightChanges(known, right.rows), {
    name: `${name}-answer-all`,
    parents: [right.node],
    stores: () => [known],
  })
  const responseTopic = { name: `${store}-answers`, key, value: responseSerde<unknown>(partner) }
  const parents = [respondNode, rightChangeNode]
  writeInternal(left, responseTopic, { operator: name, parents, isResponse: true })
  const resolving = graph.add(resolveResponses(shape, leftView, joiner), {
    name: `${name}-resolve`,
    parents: [readInternal(graph, responseTopic)],
    stores: leftView.stores,
  })
  graph.coPartitions.push({ operator: name, topics: [subscriptionTopic.name, ...right.topics] })
  graph.coPartitions.push({ operator: name, topics: [responseTopic.name, ...left.topics] })

  const joined = needSerde(options.value, name, 'values')
  const rows = keepingPlan({
    rows: tableStore(store, key, joined),
    isKept: true,
    isVersioned: false,
  })
  const node = graph.add(tableSource(rows, key), {
    name,
    parents: [resolving],
    stores: () => storesOf(rows),
  })
  const { topics } = left
  const table = { type: 'table', graph, node, key, value: joined, topics, rows } as const
  return { ...table, closesAfterMs: left.closesAfterMs }
}

/**
 * Adds the sink of a subscription or response topic. Subscriptions are partitioned by the foreign key. Responses return
 * to the partition that sent the subscription.
 */
function writeInternal(
  { graph }: Face,
  topic: TopicSink<unknown, never>,
  from: {
    readonly operator: string
    readonly parents: readonly Face['node'][]
    readonly isResponse: boolean
  },
): void {
  const { operator, parents, isResponse } = from
  const name = `${topic.name}-sink`
  graph.addInternalTopic({ name: topic.name, partitionCount: undefined }, operator)
  const partitionOf = isResponse
    ? (response: SubscriptionResponse<unknown>) => response.partition
    : undefined
  graph.add(
    writeTopic<unknown, never>(name, () => topic, { partitionOf }),
    { name, role: { type: 'sink', topic: topic.name, serdes: topic }, parents },
  )
}
