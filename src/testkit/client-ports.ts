/**
 * The ports of a test cluster's client. Client code runs outside the simulator, and cluster time advances while
 * the client waits for a timer, a request or its disk.
 */
import { systemPasswords } from '../host/system/security/system-passwords.ts'
import { type ClientPorts } from '../client/cluster/cluster-view.ts'
import { type Clock } from '../ports/clock.ts'
import { type Compressor } from '../ports/compressor.ts'
import { type Transport, Channel } from '../ports/transport.ts'
import { preventSkips } from '../runtime/skipped-time.ts'
import { SimDisk } from './sim/disk/sim-disk.ts'
import { simEntropy } from './sim/runtime/sim-entropy.ts'
import { simKeyValueStores } from './sim/disk/sim-key-value-store.ts'
import { type SimNetwork } from './sim/network/sim-network.ts'
import { simClock, SimProcess } from './sim/runtime/sim-process.ts'
import { type Timeline } from './sim/runtime/timeline.ts'
import { type TestTime } from './test-time.ts'

/** Creates the ports of a client host on the cluster's simulated network. */
export function testClientPorts(
  name: string,
  deps: {
    readonly time: TestTime
    readonly network: SimNetwork
    readonly compressor: Compressor
  },
): Omit<ClientPorts, 'telemetry'> {
  const { time, network, compressor } = deps
  const random = time.timeline.random.fork(name)
  const processOn = (scheduler: Timeline): SimProcess =>
    new SimProcess({
      name,
      random,
      scheduler,
      run: (work) => {
        time.cross(work)
      },
    })
  const process = processOn(time.timeline)
  const clock = { ...simClock(process), wallMs: () => time.wallMs() }
  const holding = time.withSkips(
    { ...clock, after: holdingAfter(clock, () => time.hold()) },
    process,
  )
  // A client that waits for a timer is not idle, unless the timer is on the long-term clock.
  const after = holdingAfter(holding, () => preventSkips(holding)?.cancel)
  return {
    clock: {
      ...holding,
      after,
      background: time.withSkips(clock, process),
      ...(time.virtual && { virtual: time.virtual }),
    },
    entropy: simEntropy(random.fork('entropy')),
    passwords: systemPasswords,
    transport: holdingTransport(network.portsOf(name, process).transport, time),
    compressor,
    stores: simKeyValueStores(new SimDisk(random.fork('disk')), processOn(holdingTimeline(time))),
  }
}

/** Timers that have a hold while they are pending. A hold on time makes it advance, as a timer keeps a process alive. */
function holdingAfter(
  { after }: Pick<Clock, 'after'>,
  hold: () => (() => void) | undefined,
): Clock['after'] {
  return (delayMs, work) => {
    const release = hold()
    const timer = after(delayMs, () => {
      release?.()
      work()
    })
    return {
      cancel: () => {
        release?.()
        timer.cancel()
      },
    }
  }
}

/** A timeline for the client's disk, on which every pending operation holds time. */
function holdingTimeline(time: TestTime): Timeline {
  const { timeline } = time
  return {
    random: timeline.random,
    nowMs: () => timeline.nowMs(),
    after: holdingAfter({ after: (delayMs, work) => timeline.after(delayMs, work) }, () =>
      time.hold(),
    ),
    trace: (event) => {
      timeline.trace(event)
    },
  }
}

/**
 * A request in flight also holds time. Fetches do not, because they run in the background, and a consumer that waits
 * for records has its own timer.
 */
function holdingTransport(transport: Transport, time: TestTime): Transport {
  return {
    ...transport,
    connect: (options) => {
      const channel = transport.connect(options)
      return Channel.from(channel, async (api, request, requestOptions) => {
        if (api === 'fetch') return channel.request(api, request, requestOptions)
        const release = time.hold()
        try {
          return await channel.request(api, request, requestOptions)
        } finally {
          release()
        }
      })
    },
  }
}
