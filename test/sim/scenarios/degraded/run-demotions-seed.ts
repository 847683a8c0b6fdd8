/**
 * Runs one seed of the `demotions` scenario: the `cluster` scenario with all of its faults, in which an operator and an
 * oversensitive controller demote and reinstate brokers.
 */
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { clusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { withRacks } from '../cluster/racks.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'

const settings = {
  'broker.demotion.enable': 'true',
  'broker.demotion.latency.ms': '5',
  'broker.demotion.recovery.ms': '1000',
}

export const runDemotionsSeed = clusterScenario({
  name: 'demotions',
  shapeOf: withRacks((random) => {
    const shape = clusterShape(random)
    return { ...shape, faultsMs: 2 * shape.faultsMs, settings: { ...shape.settings, ...settings } }
  }),
  scenarioWorkload: demotingOperator,
})

function demotingOperator({ cluster, monitor }: WorkloadContext): ScenarioWorkload {
  const random = cluster.scheduler.random.fork('demotions')
  let phase: 'faults' | 'healing' | 'closed' = 'faults'
  let running: Promise<void> | undefined
  const run = async (): Promise<void> => {
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    const client = new PortableClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 2000 })
    while (phase !== 'closed') {
      const brokers = [...(monitor.image()?.brokers.values() ?? [])]
      const demoted = brokers.find(({ demotion }) => demotion?.cause === 'operator')
      const next = brokers[random.below(brokers.length)]
      try {
        if (demoted !== undefined) await client.admin.reinstateBroker(demoted.id)
        else if (next !== undefined && phase === 'faults') await client.admin.demoteBroker(next.id)
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
      }
      await sleep(cluster.clock, random.below(demoted === undefined ? 4000 : 1000))
    }
    await client.close()
  }
  return {
    topics: [],
    start: () => {
      running = run()
    },
    finish: () => {
      phase = 'healing'
    },
    pendingWork: () =>
      [...(monitor.image()?.brokers.values() ?? [])].some(({ demotion }) => demotion !== undefined)
        ? 'a broker is demoted'
        : undefined,
    close: async () => {
      phase = 'closed'
      await running
      return []
    },
    counts: () => ({}),
  }
}
