/** The capacities of wait queues, caches and other tables inside a node. */
import { FairShare } from '../../src/base/fair-share.ts'
import { epoch, offset } from '../../src/base/id.ts'
import { RecentMap } from '../../src/base/recent-map.ts'
import { reject } from '../../src/protocol/core/api/error-code.ts'
import { initialShare } from '../../src/features/queues/core/partition/saved-share.ts'
import { sizeOf } from '../../src/features/queues/core/partition/open-ranges.ts'
import { SharePartition } from '../../src/features/queues/core/partition/share-partition.ts'
import { decided } from '../../src/log/state-machine/core/state-machine.ts'
import { DayHistory } from '../../src/protocol/http/core/day-history.ts'
import { forward } from '../../src/log/broker/handlers/forward.ts'
import { fetchWithReserve, withReserve } from '../../src/log/broker/handlers/purgatory-reserve.ts'
import { type HostedPartition } from '../../src/log/partitions/hosted-partition.ts'
import { Purgatory } from '../../src/log/partitions/purgatory.ts'
import { IncomingRequests } from '../../src/cluster/raft/incoming-requests.ts'
import { Mailbox } from '../../src/runtime/mailbox.ts'
import { Semaphore } from '../../src/runtime/semaphore.ts'
import { TimerWheel } from '../../src/runtime/timer-wheel.ts'
import { LeaderTerm } from '../../src/log/state-machine/leader-term.ts'
import { ReadScheduler } from '../../src/log/storage/files/read-scheduler.ts'
import { capacity, countOf, deferred, manualClock, settle, times } from './capacity.ts'

const dayMs = 86_400_000

/** Starts operations, and returns how many are still pending. A rejected one ends at once. */
async function pendingOf(
  count: number,
  start: (index: number) => Promise<unknown>,
): Promise<number> {
  let pendingCount = count
  const ended = (): void => {
    pendingCount -= 1
  }
  for (let index = 0; index < count; index++) start(index).then(ended, ended)
  await settle()
  return pendingCount
}

/** A promise that all work waits for, and that is replaced whenever the test settles it. */
function gate() {
  let current = deferred()
  const release = (isSuccess: boolean) => async (): Promise<void> => {
    if (isSuccess) current.resolve()
    else current.reject(new Error('injected'))
    await settle()
    current = deferred()
  }
  return { wait: async () => current.promise, completion: release(true), failure: release(false) }
}

/** Covers every constant that is passed as `queueCountMax`. */
const semaphore = capacity({
  limits: [],
  title: 'tasks of a Semaphore',
  count: 50,
  ends: ['completion', 'failure'],
  run: async (count, use) => {
    const permits = new Semaphore({ concurrencyMax: 2, queueCountMax: count - 2 })
    const work = gate()
    await use({
      add: async (added) => pendingOf(added, async () => permits.run(work.wait)),
      end: work,
    })
  },
})

/** Covers every constant that is passed to a `RecentMap`. */
const recentMap = capacity({
  limits: [],
  title: 'entries of a RecentMap',
  count: 50,
  ends: ['eviction'],
  run: async (count, use) => {
    const map = new RecentMap<object, true>(count)
    await use({
      add: (added) => {
        const keys = times(added, () => ({}))
        for (const key of keys) map.set(key, true)
        return countOf(keys, (key) => map.get(key) === true)
      },
      end: { eviction: () => undefined },
    })
  },
})

const mailbox = capacity({
  limits: ['cluster/raft/raft-driver.ts#readyCountMax'],
  title: 'messages of a Mailbox',
  count: 50,
  ends: ['completion'],
  run: async (countMax, use) => {
    const box = new Mailbox<number>({ countMax, perform: settle })
    await use({
      add: (count) => countOf(times(count, Number), (message) => box.post(message)),
      end: { completion: async () => box.idle() },
    })
  },
})

const coordinatorRequests = capacity({
  limits: ['log/state-machine/leader-term.ts#waitingCountMax'],
  title: 'requests that wait for a coordinator’s commit',
  count: 16_384,
  isFair: true,
  ends: ['commit', 'timeout'],
  run: async (_, use) => {
    const clock = manualClock()
    const commit = gate()
    let endOffset = 0
    const record = { value: new Uint8Array(1) }
    const term = new LeaderTerm<number>({
      log: {
        epoch: epoch(1),
        isLeader: () => true,
        hasValidSession: () => true,
        rejection: () => undefined,
        propose: ({ records }) => {
          const baseOffset = offset(endOffset)
          endOffset += records.length
          return { ok: true, baseOffset, committed: commit.wait().then(() => true) }
        },
      },
      clock,
      lingerMs: 5,
      endOffset: offset(0),
      encode: () => record,
      replay: () => undefined,
      endedError: () => reject('NOT_COORDINATOR', 'ended'),
    })
    const decide = () => decided([1], undefined)
    await use({
      add: async (count, user) =>
        pendingOf(count, async () => term.execute(decide, clock.nowMs() + 100, false, user)),
      end: {
        commit: commit.completion,
        timeout: async () => {
          clock.advance(1000)
          await settle()
        },
      },
    })
  },
})

const quorumRequests = capacity({
  limits: ['cluster/raft/incoming-requests.ts#waitingCountMax'],
  title: 'requests to a quorum node',
  ends: ['response', 'failure'],
  run: async (_, use) => {
    const ids: number[] = []
    const incoming = new IncomingRequests({ step: (id: number) => ids.push(id) } as never)
    const { vote } = incoming.handlers()
    await use({
      add: async (count) => pendingOf(count, async () => vote({} as never)),
      end: {
        response: async () => {
          for (const requestId of ids.splice(0))
            incoming.respond({ api: 'vote', requestId } as never)
          await settle()
        },
        failure: async () => {
          incoming.abandon()
          await settle()
        },
      },
    })
  },
})

const segmentReads = capacity({
  limits: ['log/storage/files/read-scheduler.ts#waitingCountMax'],
  title: 'reads of segment files',
  ends: ['completion', 'failure'],
  run: async (_, use) => {
    const disk = gate()
    const bytes = new Uint8Array(1000)
    const reads = new ReadScheduler({ use: async () => disk.wait().then(() => bytes) } as never)
    await use({
      add: async (count) => pendingOf(count, async (at) => reads.read(at >> 1, at % 2, 1)),
      end: disk,
    })
  },
})

const purgatory = (kind: 'append' | 'look') =>
  capacity({
    limits: ['log/broker/broker-deps.ts#purgatoryCountMax'],
    title: kind === 'append' ? 'delayed produces' : 'delayed fetches',
    count: 50,
    ends: ['completion', 'timeout', kind === 'append' ? 'failure' : 'cancellation'],
    run: async (countMax, use) => {
      const clock = manualClock()
      const waiting = new Purgatory({
        clock,
        wheel: new TimerWheel({ clock, slotMs: 10 }),
        countMax,
      })
      const leaderEpoch = epoch(1)
      let highWatermark = 0
      let cancels: AbortController[] = []
      const leader = { registration: () => ({ leaderEpoch }) }
      const state = { highWatermark: () => highWatermark, leader: () => leader }
      const hosted = { key: 't-0', state, isDropped: () => false } as unknown as HostedPartition
      const delay = ({ signal }: AbortController): boolean => {
        if (!waiting.hasCapacity(kind)) return false
        const endOffset = offset(highWatermark + 1)
        const deadlineAtMs = clock.nowMs() + 100
        const ignore = (): void => undefined
        if (kind === 'append') {
          const append = { until: 'committed', leaderEpoch, endOffset, deadlineAtMs } as const
          waiting.delayProduce(hosted, { ...append, onComplete: ignore })
        } else {
          const tryComplete = (): boolean => highWatermark >= endOffset
          waiting.delay({
            partitions: [hosted],
            deadlineAtMs,
            signal,
            tryComplete,
            onExpiration: ignore,
          })
        }
        return true
      }
      await use({
        add: (count) => countOf((cancels = times(count, () => new AbortController())), delay),
        end: {
          completion: () => {
            highWatermark += 1
            waiting.checkAndComplete(hosted)
          },
          timeout: () => {
            clock.advance(1000)
          },
          failure: () => {
            waiting.failed(hosted)
          },
          cancellation: () => {
            for (const cancel of cancels) cancel.abort()
          },
        },
      })
    },
  })

/** One user gets half of the reserve. */
const purgatoryReserve = (kind: 'append' | 'look') =>
  capacity({
    limits: [],
    title: `the reserve for ${kind === 'append' ? 'produces' : 'fetches'} of a full purgatory`,
    count: 50,
    isFair: true,
    ends: ['completion', 'failure'],
    run: async (count, use) => {
      const clock = manualClock()
      const deps = {
        purgatory: new Purgatory({
          clock,
          wheel: new TimerWheel({ clock, slotMs: 10 }),
          countMax: 0,
        }),
        purgatoryReserve: { append: new FairShare(2 * count), look: new FairShare(2 * count) },
      }
      const work = gate()
      const wait = async (_: unknown, { waitMsMax }: { readonly waitMsMax: number }) => {
        if (waitMsMax > 0) await work.wait()
        return { ok: true, value: undefined } as const
      }
      const handle = kind === 'append' ? withReserve(kind, wait, () => 1) : fetchWithReserve(wait)
      await use({
        add: async (added, principal) =>
          pendingOf(added, async () =>
            handle(deps, { waitMsMax: 1 } as never, { principal } as never),
          ),
        end: work,
      })
    },
  })

const forwarded = capacity({
  limits: ['log/broker/broker-deps.ts#forwardedCountMax'],
  title: 'requests that wait for the controller',
  count: 50,
  isFair: true,
  ends: ['completion', 'failure'],
  run: async (count, use) => {
    const controller = gate()
    const deps = {
      forwarded: new FairShare(2 * count),
      adminConnection: { request: async () => controller.wait().then(() => ({ ok: true })) },
    }
    await use({
      add: async (added, principal) =>
        pendingOf(added, async () => {
          // A request that waits for its share reaches its deadline at once.
          const clock = manualClock()
          const wait = (): void => {
            clock.advance(1000)
          }
          const own = { ...deps, ports: { clock }, controllerChanged: { wait } }
          return forward(own as never, 'describe-quorum', {}, { deadlineAtMs: 1000, principal })
        }),
      end: controller,
    })
  },
})

const recordLocks = capacity({
  limits: ['group.share.partition.max.record.locks', 'share.partition.max.record.locks'],
  title: 'record locks of a share group',
  count: 2000,
  ends: ['accept', 'reject', 'expiry', 'leave'],
  run: async (openCountMax, use) => {
    const state = new SharePartition(initialShare(0), { nowMs: 0, wallMs: 0, logEndOffset: 0 })
    const holder = { memberId: 'm', isWorker: false, lockMs: 100, connectionId: 1 }
    // With one delivery attempt, a released record is archived.
    const rules = {
      nowMs: 0,
      openCountMax,
      deliveryCountMax: 1,
      releaseWaitMs: () => 0,
      hasDeadLetters: false,
    }
    let range = { first: offset(0), last: offset(0) }
    let nextOffset = 0
    await use({
      add: (countMax) => {
        const batch = { first: offset(nextOffset), last: offset(nextOffset + countMax) }
        const count = state
          .acquire(batch, { holder, countMax }, rules)
          .reduce((sum, one) => sum + sizeOf(one), 0)
        range = { first: batch.first, last: offset(nextOffset + count - 1) }
        nextOffset += count
        return count
      },
      end: {
        accept: () => state.acknowledge({ ...range, type: 'accept' }, holder, rules),
        reject: () => state.acknowledge({ ...range, type: 'reject' }, holder, rules),
        expiry: () => {
          state.expire({ ...rules, nowMs: 1000 })
        },
        leave: () => {
          state.leave(holder.memberId, rules)
        },
      },
    })
  },
})

const historySeries = capacity({
  limits: ['protocol/http/core/day-history.ts#seriesCountMax'],
  title: 'series of the console’s history',
  ends: ['expiry'],
  run: async (_, use) => {
    const history = new DayHistory()
    let nowMs = 0
    await use({
      add: (count) => {
        const values = new Map(times(count, (index) => [`${nowMs} ${index}`, 1] as const))
        history.add(nowMs, nowMs + 1, values)
        return countOf(history.names(), (name) => values.has(name))
      },
      end: { expiry: () => (nowMs += 2 * dayMs) },
    })
  },
})

export const queueCapacities = [
  semaphore,
  recentMap,
  mailbox,
  coordinatorRequests,
  quorumRequests,
  segmentReads,
  purgatory('append'),
  purgatory('look'),
  purgatoryReserve('append'),
  purgatoryReserve('look'),
  forwarded,
  recordLocks,
  historySeries,
]
