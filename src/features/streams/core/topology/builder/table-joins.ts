/**
 * Adds table-table joins to the graph: primary-key joins, and foreign-key joins (KIP-213) with their subscription and
 * response topics.
 */
import { internalName } from '../../../../../cluster/ownership/core/names.ts'
import { checkName, storeNameOf } from '../graph.ts'
import {
  propagateRightChanges,
  responseSerde,
  receiveSubscriptions,
  resolveResponses,
  subscribe,
  subscriptionStore,
  subscriptionSerde,
  type SubscriptionResponse,
} from '../operators/foreign-key-join.ts'
import { joinedWindows } from '../operators/suppress.ts'
import { joinedPlan, joinedTable, joinTable, type JoinSide } from '../operators/table-join.ts'
import { materializablePlan, tableSource, storesOf } from '../operators/table.ts'
import { writeTopic, type TopicSink } from '../operators/source-sink.ts'
import { tableStore } from '../stores/table-store.ts'
import { type DslFactory, type ForeignKey, type KTable, type MaybeStored } from './dsl.ts'
import { checkOtherSide, joinKeySerde, addInternalSource, type KTablePlan } from './plans.ts'
import { checkOptions } from './options.ts'
import { keySerdeOf, valueSerdeOf } from './store-serdes.ts'

type JoinKind = 'join' | 'leftJoin' | 'outerJoin'
type Joiner = (one: unknown, other: unknown, key: unknown) => unknown
type Plan = KTablePlan<unknown, unknown>
type TableJoinOptions = MaybeStored<unknown> &
  Partial<ForeignKey<unknown, unknown, unknown, unknown>>

/** Adds a table join. Values are untyped here, because the `KTable` overloads have already checked them. */
export function joinTables<K, V>(
  dsl: DslFactory,
  kind: JoinKind,
  table: KTablePlan<K, V>,
  join: {
    readonly other: KTable<unknown, unknown>
    readonly joiner: Joiner
    readonly options: unknown
  },
): KTable<K, unknown> {
  const left = table as unknown as Plan
  checkOtherSide(left.graph, join.other, kind)
  const options = (join.options ?? {}) as TableJoinOptions
  checkOptions(kind, options, options.foreignKey === undefined ? 'derivedTable' : 'foreignKeyJoin')
  const joined =
    options.foreignKey === undefined
      ? primaryKeyJoin(kind, left, join.other.plan, { joiner: join.joiner, options })
      : foreignKeyJoin(kind, left, join.other.plan, {
          joiner: join.joiner,
          options,
          foreignKey: options.foreignKey,
        })
  return dsl.table(joined as unknown as KTablePlan<K, unknown>)
}

interface TableJoin {
  readonly joiner: Joiner
  readonly options: TableJoinOptions
}

function primaryKeyJoin(
  kind: JoinKind,
  left: Plan,
  right: Plan,
  { joiner, options }: TableJoin,
): Plan {
  const { graph } = left
  const name = graph.nameFor(kind, options.name ?? options.store)
  const sideOf = (table: Plan, keepsUnmatched: boolean): JoinSide<unknown, unknown> => {
    if (keepsUnmatched) table.rows.wantOld(true)
    return { plan: table.rows, view: table.rows.view(), keepsUnmatched }
  }
  const one = sideOf(left, kind !== 'join')
  const other = sideOf(right, kind === 'outerJoin')
  const key = joinKeySerde(name, left, right)
  const store =
    options.store === undefined
      ? undefined
      : tableStore(checkName(options.store, 'a store'), key, valueSerdeOf(options.value))
  const rows = joinedPlan(one, other, joiner, store)
  const functions = [joiner]
  const sides = [left.node, right.node]
  const parents = [
    graph.add(joinTable(one, other, joiner, rows), {
      name: `${name}-left`,
      parents: [left.node],
      stores: () => other.view.stores(),
      time: { sides, reads: right.node },
      functions,
    }),
    graph.add(
      joinTable<unknown, unknown, unknown, unknown>(
        other,
        one,
        (value, rightValue, rowKey) => joiner(rightValue, value, rowKey),
        rows,
      ),
      {
        name: `${name}-right`,
        parents: [right.node],
        stores: () => one.view.stores(),
        time: { sides, reads: left.node },
        functions,
      },
    ),
  ]
  const node = graph.add(joinedTable(rows, key), {
    name,
    parents,
    stores: () => storesOf(rows),
    time: { needsOrder: true },
  })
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

function foreignKeyJoin(
  kind: JoinKind,
  left: Plan,
  right: Plan,
  join: TableJoin & { readonly foreignKey: (value: unknown, key: unknown) => unknown },
): Plan {
  const { joiner, options, foreignKey } = join
  const { graph } = left
  const store = storeNameOf(graph, kind, options)
  const name = graph.nameFor(kind, options.name ?? store)
  const key = keySerdeOf(left.key)
  const rightKey = keySerdeOf(right.key)
  const rightValue = valueSerdeOf(right.value)
  const value = valueSerdeOf(left.value)
  left.rows.wantOld(true)
  const leftView = left.rows.view()
  const rightView = right.rows.view()
  const config = { plan: left.rows, value, isLeft: kind === 'leftJoin' }
  const functions = [joiner, foreignKey]

  const subscriptions = internalName(store, 'subscriptions')
  const subscriptionValue = subscriptionSerde<unknown>(key)
  const subscriptionTopic = { name: subscriptions, key: rightKey, value: subscriptionValue }
  const subscriptionSpec = subscriptionStore(subscriptions, key, rightKey)
  const subscribeNode = graph.add(subscribe({ ...config, foreignKey, foreignKeySerde: rightKey }), {
    name: `${name}-subscribe`,
    parents: [left.node],
    functions,
  })
  addInternalSink(left, subscriptionTopic, { operator: name, parents: [subscribeNode] })
  const subscriptionSource = addInternalSource(graph, subscriptionTopic)
  const sides = [subscriptionSource, right.node]
  const respondNode = graph.add(receiveSubscriptions(subscriptionSpec, rightView), {
    name: `${name}-answer`,
    parents: [subscriptionSource],
    time: { sides, reads: right.node },
    stores: () => [subscriptionSpec, ...rightView.stores()],
  })
  const rightChangeNode = graph.add(propagateRightChanges(subscriptionSpec, right.rows), {
    name: `${name}-answer-all`,
    parents: [right.node],
    time: { sides },
    stores: () => [subscriptionSpec],
  })
  const answers = internalName(store, 'answers')
  const responseTopic = { name: answers, key, value: responseSerde<unknown>(rightValue) }
  const parents = [respondNode, rightChangeNode]
  addInternalSink(left, responseTopic, { operator: name, parents, isResponse: true })
  const resolveNode = graph.add(resolveResponses(config, leftView, joiner), {
    name: `${name}-resolve`,
    parents: [addInternalSource(graph, responseTopic)],
    time: { reads: left.node },
    stores: leftView.stores,
  })
  graph.coPartitions.push({ operator: name, topics: [subscriptionTopic.name, ...right.topics] })
  graph.coPartitions.push({ operator: name, topics: [responseTopic.name, ...left.topics] })

  const joined = valueSerdeOf(options.value)
  const rows = materializablePlan({
    rows: tableStore(store, key, joined),
    isMaterialized: true,
    isVersioned: false,
  })
  const node = graph.add(tableSource(rows, key), {
    name,
    parents: [resolveNode],
    time: { mayGoBack: true },
    stores: () => storesOf(rows),
  })
  const { topics, closesAfterMs } = left
  return { type: 'table', graph, node, key, value: joined, topics, rows, closesAfterMs }
}

/**
 * Adds the sink of a subscription or response topic. Subscriptions are partitioned by the foreign key. Responses return
 * to the partition that sent the subscription.
 */
function addInternalSink(
  { graph }: Plan,
  topic: TopicSink<unknown, never>,
  from: {
    readonly operator: string
    readonly parents: readonly Plan['node'][]
    readonly isResponse?: boolean
  },
): void {
  const { operator, parents, isResponse = false } = from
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
