/** The Processor API processors that golden cases refer to by name. */
import {
  type Processor,
  type StoreHandle,
} from '../../../src/features/streams/core/topology/operators/processor.ts'
import { utf8 } from '../../../src/base/bytes.ts'
import { textOf, type Item } from './functions.ts'

/** The parameters that a case can give to a processor. */
export interface ProcessorFields {
  readonly quietMs?: number
  readonly n?: number
  readonly ms?: number
  readonly time?: 'stream' | 'wallClock'
  readonly startMs?: number
}

type Store = StoreHandle<Item, Item>
type CaseProcessor = Processor<Item, Item, Item, Item>

/** Creates the named processor with its store and parameters. */
export function processorOf(
  name: string,
  store: Store | undefined,
  fields: ProcessorFields,
): CaseProcessor {
  const factory = processors[name]
  if (factory === undefined) throw new Error(`the case names a processor ${name}, which is unknown`)
  return factory(store as Store, fields) // cases give a store to every processor that uses one
}

const processors: Readonly<
  Record<string, (store: Store, fields: ProcessorFields) => CaseProcessor>
> = {
  countPerKey: (handle) => (context) => {
    const store = context.store(handle)
    return (record) => {
      const count = Number(store.get(record.key) ?? 0) + 1
      store.put(record.key, count)
      context.forward({ ...record, value: count })
    }
  },
  firstPerKey: (handle) => (context) => {
    const store = context.store(handle)
    return (record) => {
      if (store.get(record.key) !== undefined) return
      store.put(record.key, record.value)
      context.forward(record)
    }
  },
  quietFor:
    (handle, { quietMs = 0 }) =>
    (context) => {
      const store = context.store(handle)
      return (record) => {
        const last = store.get(record.key)
        if (last !== undefined && record.timestampMs < Number(last) + quietMs) return
        store.put(record.key, record.timestampMs)
        context.forward(record)
      }
    },
  delta: (handle) => (context) => {
    const store = context.store(handle)
    return (record) => {
      const old = store.get(record.key)
      store.put(record.key, record.value)
      if (old === undefined || record.value === undefined) return
      context.forward({ ...record, value: Number(record.value) - Number(old) })
    }
  },
  routeEven: () => (context) => (record) => {
    if (record.value === undefined) context.forward(record)
    else context.forward(record, Number(record.value) % 2 === 0 ? 'even' : 'odd')
  },
  restamp: () => (context) => (record) => {
    const was = { name: 'was', value: utf8(String(record.timestampMs)) }
    const timestampMs = record.timestampMs + 100
    context.forward({ ...record, timestampMs, headers: [...record.headers, was] })
  },
  topN:
    (handle, { n = 0 }) =>
    (context) => {
      const store = context.store(handle)
      return (record) => {
        store.put(record.key, record.value)
        const rows = [...store.all()].sort((one, other) => Number(other[1]) - Number(one[1]))
        const text = rows.slice(0, n).map(([key, value]) => `${textOf(key)}=${textOf(value)}`)
        context.forward({ ...record, key: 'top', value: text.join(' ') })
      }
    },
  ticker: (_, fields) => (context) => {
    context.schedule(punctuationOf(fields), (nowMs) => {
      context.forward({ key: 'tick', value: nowMs })
    })
    return (record) => {
      context.forward(record)
    }
  },
  sumAndFlush: (handle, fields) => (context) => {
    const store = context.store(handle)
    context.schedule(punctuationOf(fields), () => {
      for (const [key, value] of store.all()) {
        context.forward({ key, value })
        store.delete(key)
      }
    })
    return ({ key, value }) => {
      store.put(key, Number(store.get(key) ?? 0) + Number(value ?? 0))
    }
  },
}

function punctuationOf(fields: ProcessorFields): {
  readonly everyMs: number
  readonly time: 'stream' | 'wall-clock'
  readonly startMs?: number
} {
  const time = fields.time === 'wallClock' ? 'wall-clock' : 'stream'
  const start = fields.startMs === undefined ? {} : { startMs: fields.startMs }
  return { everyMs: fields.ms ?? 0, time, ...start }
}
