/**
 * Plans a local cluster: the roles and ports of each node, and its configuration template in `cluster/`. With default
 * ports, node i adds 100 × (i − 1) to each port.
 */
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'

export interface NodePorts {
  /** Absent without the broker role. */
  readonly grpc?: number
  /** Absent without the controller role. */
  readonly quorum?: number
  readonly http: number
}

/** A node that has not been formatted yet. */
export interface PlannedNode {
  readonly id: number
  readonly roles: readonly ('broker' | 'controller')[]
  readonly ports: NodePorts
  /** The path of its configuration template, relative to `cluster/`. */
  readonly template: string
}

export interface ClusterShape {
  readonly nodeCount: number
  readonly isSplit: boolean
  readonly ports: 'default' | 'auto'
}

const base = { grpc: 7092, quorum: 7093, http: 7080 } as const
const controllerCount = 3
const autoPorts = { from: 12_000, to: 32_000, blockSize: 16 } as const

/** Plans the nodes. With `ports: 'auto'`, free ports are chosen. */
export async function planNodes(shape: ClusterShape): Promise<readonly PlannedNode[]> {
  const nodes: PlannedNode[] = []
  const total = shape.nodeCount + (shape.isSplit ? controllerCount : 0)
  for (let id = 1; id <= total; id += 1) {
    const roles = rolesOf(id, shape)
    const ports = shape.ports === 'auto' ? await freePorts() : shiftedPorts(100 * (id - 1))
    nodes.push({ id, roles, template: templateOf(id, shape), ports: neededPorts(ports, roles) })
  }
  return nodes
}

/** The first port of these nodes that is already in use, if any. */
export async function firstUsedPort(
  nodes: readonly Pick<PlannedNode, 'ports'>[],
): Promise<number | undefined> {
  for (const { ports } of nodes) {
    for (const port of [ports.grpc, ports.quorum, ports.http])
      if (port !== undefined && !(await isFree(port))) return port
  }
  return undefined
}

function rolesOf(id: number, shape: ClusterShape): readonly ('broker' | 'controller')[] {
  if (shape.isSplit) return id <= shape.nodeCount ? ['broker'] : ['controller']
  return id <= controllerCount ? ['broker', 'controller'] : ['broker']
}

function templateOf(id: number, shape: ClusterShape): string {
  if (shape.isSplit) {
    const own = id <= shape.nodeCount ? Math.min(id, 3) : id - shape.nodeCount + 3
    return `split-roles/node-${own}.properties`
  }
  if (shape.nodeCount === 1) return 'one-node/node-1.properties'
  return `three-node/node-${Math.min(id, 3)}.properties`
}

function shiftedPorts(shift: number): Required<NodePorts> {
  return { grpc: base.grpc + shift, quorum: base.quorum + shift, http: base.http + shift }
}

function neededPorts(
  ports: Required<NodePorts>,
  roles: readonly ('broker' | 'controller')[],
): NodePorts {
  return {
    http: ports.http,
    ...(roles.includes('broker') && { grpc: ports.grpc }),
    ...(roles.includes('controller') && { quorum: ports.quorum }),
  }
}

/**
 * Finds free ports with the same spacing as the default ones. They are below the ephemeral port range, because an
 * outgoing connection could otherwise take the port of a stopped node, or even connect to itself.
 */
async function freePorts(): Promise<Required<NodePorts>> {
  const { from, to, blockSize } = autoPorts
  for (let attempt = 0; attempt < 1000; attempt += 1) {
    const first = from + blockSize * Math.floor((Math.random() * (to - from)) / blockSize)
    const ports = shiftedPorts(first - base.http)
    if ((await reserveBlock(first)) && (await firstUsedPort([{ ports }])) === undefined)
      return ports
  }
  throw new Error(`There is no free port between ${from} and ${to}.`)
}

/**
 * Reserves a block of ports against all other planners until this process exits, since a node binds its ports only
 * seconds after they were found free. The lock is the UDP port with the same number, which no node uses.
 */
async function reserveBlock(port: number): Promise<boolean> {
  const socket = createSocket('udp4').unref()
  return new Promise<boolean>((resolve) => {
    socket.once('error', () => {
      socket.close()
      resolve(false)
    })
    socket.bind(port, '127.0.0.1', () => {
      resolve(true)
    })
  })
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer()
  const isBound = await new Promise<boolean>((resolve) => {
    server.once('error', () => {
      resolve(false)
    })
    server.listen(port, '127.0.0.1', () => {
      resolve(true)
    })
  })
  if (!isBound) return false
  await new Promise<void>((resolve) => {
    server.close(() => {
      resolve()
    })
  })
  return true
}
