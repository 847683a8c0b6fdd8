/** A client for asynchronous operators that wait in virtual time. The testkit would slow its clock down for real I/O. */
import { Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { warningsTo } from '../../client/start-cluster.ts'

export function clientWithPause(cluster: TestCluster): {
  readonly client: Client
  readonly pause: (ms: number, signal?: AbortSignal) => Promise<void>
} {
  const { clientPorts, cluster: brokers } = cluster.parts()
  const ports = clientPorts()
  const { virtual: _, ...clock } = ports.clock
  const bootstrap = brokers.bootstrap().map(({ host, port }) => `${host}:${port}`)
  const client = new Client({ bootstrap, logger: warningsTo(() => undefined) }, { ...ports, clock })
  return { client, pause: async (ms, signal) => sleep(clock, ms, signal) }
}
