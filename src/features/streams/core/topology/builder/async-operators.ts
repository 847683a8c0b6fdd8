/**
 * Adds the asynchronous operators of `KStream` to the graph. Each is a call, which the runtime makes, followed by the
 * synchronous operator of the same name, which applies the call's result.
 */
import { type AsyncCall, type AsyncOptions, type CallResult } from '../async/async-call.ts'
import { type Graph, type GraphNode } from '../graph.ts'
import { type Operator } from '../operator.ts'
import { flatMap, flatMapValues, forEach, map, mapValues } from '../operators/stateless.ts'
import { TopologyError } from '../topology-error.ts'

const concurrencyMax = 10_000
const timeoutMsMax = 3_600_000
const serdeOptions: Readonly<Partial<Record<AsyncKind, readonly string[]>>> = {
  mapAsync: ['key', 'value'],
  flatMapAsync: ['key', 'value'],
  mapValuesAsync: ['value'],
  flatMapValuesAsync: ['value'],
}

const resultOf = ({ result }: CallResult): never => result as never // the DSL interfaces check its type

const operators = {
  mapAsync: map(resultOf),
  mapValuesAsync: mapValues(resultOf),
  flatMapAsync: flatMap(resultOf),
  flatMapValuesAsync: flatMapValues(resultOf),
  foreachAsync: forEach(() => undefined),
  filterAsync:
    ({ forward }) =>
    (record) => {
      if (record.value.result === true) forward({ ...record, value: record.value.input })
    },
} satisfies Record<string, Operator<unknown, CallResult, unknown, unknown>>

export type AsyncKind = keyof typeof operators

export function addAsyncNode(
  { graph, node }: { readonly graph: Graph; readonly node: GraphNode },
  kind: AsyncKind,
  fn: unknown,
  options: AsyncOptions,
): GraphNode {
  const name = graph.nameFor(kind, options.name)
  const { concurrency = 16, timeoutMs = 30_000 } = options
  if (typeof fn !== 'function')
    throw new TopologyError(
      `${name} needs a function, got ${String(fn)}: async (value, key, { signal }) => …`,
    )
  const optionNames = ['name', 'concurrency', 'timeoutMs', 'retry', ...(serdeOptions[kind] ?? [])]
  const unknown = Object.keys(options).find((option) => !optionNames.includes(option))
  if (unknown !== undefined)
    throw new TopologyError(
      `${name} has no option ${unknown}: it takes ${optionNames.join(', ')}. Failed records go to onError of StreamsApp`,
    )
  checkRange(name, 'concurrency', concurrency, concurrencyMax)
  checkRange(name, 'timeoutMs', timeoutMs, timeoutMsMax)
  const call = {
    ...options,
    name,
    concurrency,
    timeoutMs,
    fn: fn as AsyncCall['fn'],
    ordersByKey: kind === 'foreachAsync',
  }
  return graph.add<unknown, CallResult, unknown, unknown>(operators[kind], {
    name,
    parents: [node],
    call,
  })
}

function checkRange(operator: string, option: string, value: number, max: number): void {
  if (Number.isInteger(value) && value >= 1 && value <= max) return
  throw new TopologyError(
    `${operator} has ${option} ${String(value)}: pass an integer from 1 to ${max}`,
  )
}
