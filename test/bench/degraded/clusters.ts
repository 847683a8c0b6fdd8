/** Three nodes of Sluice or of Kafka, whose disks and links can be degraded in the same way. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ChaosCluster } from '../../chaos/cluster/chaos-cluster.ts'
import { startJanitor } from '../../chaos/cluster/janitor.ts'
import { openProcessCluster } from '../../chaos/cluster/process-cluster.ts'
import { Proxies } from '../../chaos/cluster/proxies.ts'
import { injectDiskFault, prepareFaultyDisk, withFaultyDisk } from '../../processes/faulty-disk.ts'
import { registerCleanup } from '../cleanup.ts'
import { KafkaCluster } from '../kafka/kafka-cluster.ts'

export interface DegradableCluster extends Pick<
  ChaosCluster,
  'bootstrap' | 'network' | 'degradeDisk' | 'close'
> {
  readonly pidOf: (id: number) => Promise<number>
}

export const nodeIds = [1, 2, 3]
/** The only setting that differs from the defaults. It gives each broker one of the three groups. */
const settings = { 'offsets.topic.num.partitions': '3' }
const proxyHost = '127.0.0.2'

/** With `hasProxies`, all connections pass through this process. */
export async function startDegradableSluice(hasProxies: boolean): Promise<DegradableCluster> {
  const janitor = startJanitor()
  const removeNodes = registerCleanup(async () => janitor.close())
  const cluster = await openProcessCluster(
    {
      name: `bench-${process.pid}`,
      brokerCount: nodeIds.length,
      isSplit: false,
      hasProxies,
      kinds: new Set(['hung-disk']),
      store: undefined,
      released: undefined,
      baseSettings: settings,
    },
    janitor,
  )
  return {
    bootstrap: cluster.bootstrap,
    network: cluster.network,
    degradeDisk: async (id, fault) => cluster.degradeDisk(id, fault),
    pidOf: async (id) => Number.parseInt((await cluster.status(id)).incarnation, 10),
    close: async () => {
      await removeNodes()
      await cluster.close()
    },
  }
}

export async function startDegradableKafka(hasProxies: boolean): Promise<DegradableCluster> {
  const disks = await mkdtemp(join(tmpdir(), 'sluice-bench-disks-'))
  const diskOf = (id: number): string => join(disks, String(id))
  const pids = new Map<number, number>()
  const network = new Proxies((socket) => ownerOf(socket, pids))
  const removeFaults = registerCleanup(async () => {
    await network.close()
    await rm(disks, { recursive: true })
  })
  for (const id of nodeIds) await prepareFaultyDisk(diskOf(id))
  const lines = Object.entries(settings).map((entry) => entry.join('='))
  const cluster = await KafkaCluster.start(nodeIds.length, lines, {
    ...(hasProxies && { advertisedHost: proxyHost }),
    variablesOf: (id) => withFaultyDisk(diskOf(id)),
    onLaunched: async (node, pid, ports) => {
      pids.set(node, pid)
      for (const port of hasProxies ? ports : [])
        network.add({ node, host: proxyHost, port, target: () => ({ host: '127.0.0.1', port }) })
      await network.open(node)
    },
  })
  return {
    bootstrap: cluster.bootstrap,
    network,
    degradeDisk: async (id, fault) => injectDiskFault(diskOf(id), fault),
    pidOf: async (id) => Promise.resolve(pids.get(id) ?? NaN),
    close: async () => {
      await Promise.all(nodeIds.map(async (id) => cluster.kill(id)))
      await cluster.close()
      await removeFaults()
    },
  }
}

/** Finds the node that has the other end of a loopback connection. */
function ownerOf(
  { remotePort = 0, localPort = 0 }: Socket,
  pids: ReadonlyMap<number, number>,
): number | undefined {
  const portOf = (address = ''): number => Number.parseInt(address.split(':')[1] ?? '', 16)
  const inode = readdirSync('/proc/net')
    .filter((name) => /^tcp6?$/.test(name))
    .flatMap((name) => readFileSync(`/proc/net/${name}`, 'utf8').split('\n'))
    .map((line) => line.trim().split(/\s+/))
    .find(([, local, remote]) => portOf(local) === remotePort && portOf(remote) === localPort)?.[9]
  const isSocket = (path: string): boolean => {
    try {
      return readlinkSync(path) === `socket:[${inode ?? ''}]`
    } catch {
      return false // The descriptor has been closed.
    }
  }
  return [...pids].find(([, pid]) =>
    readdirSync(`/proc/${pid}/fd`).some((fd) => isSocket(`/proc/${pid}/fd/${fd}`)),
  )?.[0]
}
