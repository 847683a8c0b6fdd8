/** Tests that the console's cluster status follows a broker's restart, on a simulated cluster. */
import { expect, test } from 'vitest'
import { WebContext } from '../../../../../src/app/web/cluster-access.ts'
import { StatusPoller } from '../../../../../src/app/web/status/status-poller.ts'
import { present } from '../../../../../src/base/assert.ts'
import { nodeId } from '../../../../../src/base/id.ts'
import { type Ports } from '../../../../../src/ports/ports.ts'
import { type ListenOptions } from '../../../../../src/ports/transport.ts'
import { type PortsHook } from '../../../../../src/testkit/sim/sim-cluster.ts'
import { withBrokers } from '../../../log/broker/broker-fixture.ts'
import { webFeatures } from '../../../../../src/features/web.ts'
import { hooksOf } from '../../../../../src/app/web/web-feature.ts'

test('once a broker has returned, no request gets the status from its outage', async () => {
  // The ports and listeners of node 1, which serves the console.
  let ownPorts: Ports | undefined
  const listeners: { readonly listen: ListenOptions }[] = []
  const portsOf: PortsHook = ({ planned }, _, ports) => {
    if (planned.id !== 1) return ports
    ownPorts = ports
    const listen: Ports['listeners']['listen'] = async (options) => {
      listeners.push({ listen: options })
      return ports.listeners.listen(options)
    }
    return { ...ports, listeners: { listen } }
  }
  await withBrokers(
    3,
    async (fixture) => {
      const { cluster } = fixture
      const { settings, node: running } = present(cluster.nodes[0], 'node 1')
      const node = present(running, 'a running node')
      const third = present(cluster.nodes[2], 'node 3')
      const started = { node, settings, ports: present(ownPorts, 'ports'), listeners }
      const shared = new WebContext(started, { hooks: hooksOf(webFeatures) } as never)
      const poller = shared.service(StatusPoller)
      const registration = (): { readonly epoch: number; readonly isFenced: boolean } =>
        present(node.internals().metadata.current().brokers.get(nodeId(3)), 'broker 3')
      const polledBrokers = async (): Promise<number[]> =>
        [...(await poller.recent()).directories.keys()].toSorted((a, b) => a - b)
      expect(await polledBrokers()).toEqual([1, 2, 3])

      // A poll that waits for a broker is slow, and the result of a slow poll is reused for a long time.
      const process = present(third.machine.process(), 'the process of node 3')
      process.pause()
      poller.invalidate()
      expect(await polledBrokers()).toEqual([1, 2])
      expect(poller.missedBrokers()).toEqual({ unresponsiveBrokers: [3], unreachableBrokers: [3] })

      const { epoch } = registration()
      cluster.stop(third, 'kill')
      cluster.start(third)
      await fixture.until(() => registration().epoch > epoch && !registration().isFenced)
      expect(poller.missedBrokers()).toEqual({ unresponsiveBrokers: [], unreachableBrokers: [] })
      expect(await polledBrokers()).toEqual([1, 2, 3])
      await shared.close()
    },
    {},
    portsOf,
  )
})
