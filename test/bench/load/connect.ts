/** A workload of many clients that connect and then stay idle. */
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from '../../../src/app/sdk/index.ts'
import { type LoadResult, type LoadSpec, type Work } from './spec.ts'
import { Window } from './window.ts'

type ConnectWork = Extract<Work, { type: 'connect' }>

const concurrency = 50

/** Connects the clients, waits for `spec.seconds`, and samples the broker while they are still connected. */
export async function connect(spec: LoadSpec, work: ConnectWork): Promise<LoadResult> {
  const clients: Client[] = []
  const window = new Window(spec.brokerPids)
  for (let count = 0; count < work.connectionCount; count += concurrency) {
    const batch = Array.from(
      { length: concurrency },
      () => new Client({ bootstrap: spec.bootstrap }),
    )
    clients.push(...batch)
    await Promise.all(batch.map(async (client) => client.admin.describeCluster()))
  }
  await pause(spec.seconds * 1000)
  const result = window.end(clients.length)
  await Promise.all(clients.map(async (client) => client.close()))
  return result
}
