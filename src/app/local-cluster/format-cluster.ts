/**
 * Creates and formats the node directories of a new local cluster, with configurations based on the templates in
 * `cluster/`.
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { clusterId, directoryId, nodeId } from '../../base/id.ts'
import { readProperties, writeProperties } from '../../config/properties.ts'
import { formatNode, type InitialController } from '../../node/format-node.ts'
import { parseKeyValue, readConfig } from '../config/read-config.ts'
import { storagePorts } from '../server/storage-ports.ts'
import { configFileOf } from './node-process.ts'
import { nodeDirOf, removeNodes, warehouseDirOf, warehouseKey } from './cluster-dir.ts'
import { LocalClusterError } from './local-cluster-error.ts'
import { type PlannedNode } from './plan.ts'
import { type LocalClusterState, type LocalNode } from './state-file.ts'
import { isSettingKey } from '../../config/settings/topic-settings.ts'

export interface FormatClusterOptions {
  readonly dir: string
  readonly nodes: readonly PlannedNode[]
  /** Settings for every node, each as `key=value`. */
  readonly set: readonly string[]
  /** Leaves out the default warehouse, for a caller that manages the nodes' directories and stores itself. */
  readonly withoutWarehouse?: true
}

const templates = fileURLToPath(new URL('../../../cluster/', import.meta.url))
const host = '127.0.0.1'

/** Formats a directory for each node, without starting any. Writes nothing if a setting is invalid. */
export async function formatCluster(options: FormatClusterOptions): Promise<LocalClusterState> {
  const ports = storagePorts()
  const { entropy } = ports
  const id = clusterId(entropy.uuid())
  const voters: readonly InitialController[] = options.nodes.flatMap(({ id: voter, ports }) =>
    ports.quorum === undefined
      ? []
      : {
          nodeId: nodeId(voter),
          directoryId: directoryId(entropy.uuid()),
          endpoint: { listener: 'CONTROLLER', host, port: ports.quorum },
        },
  )
  const configured = await Promise.all(
    options.nodes.map(async (planned) => {
      const dir = nodeDirOf(options.dir, planned.id)
      const values = await configOf(dir, planned, { ...options, voters })
      await readConfig({ set: Object.entries(values).map(([key, value]) => `${key}=${value}`) })
      return { dir, planned, values }
    }),
  )
  rejectSharedDirectories(configured)
  await mkdir(options.dir, { recursive: true })
  const created: string[] = []
  const formatted = await Promise.allSettled(
    configured.map(async ({ dir, planned, values }): Promise<LocalNode> => {
      await mkdir(dir) // fails if another command is creating a cluster here
      created.push(dir)
      await writeConfig(dir, planned, values)
      const { settings } = await readConfig({ file: configFileOf(dir) })
      await formatNode({
        ports,
        settings,
        clusterId: id,
        nodeId: nodeId(planned.id),
        initialControllers: voters,
      })
      return { id: planned.id, roles: planned.roles, ports: planned.ports, dir }
    }),
  )
  const failure = formatted.find((one) => one.status === 'rejected')
  if (failure !== undefined) {
    await removeNodes(options.dir, created)
    throw failure.reason
  }
  return {
    clusterId: id,
    nodes: formatted.flatMap((one) => (one.status === 'fulfilled' ? one.value : [])),
  }
}

/** Rejects a log directory that would be shared by several nodes. */
function rejectSharedDirectories(
  nodes: readonly { readonly values: Readonly<Record<string, string>> }[],
): void {
  for (const key of ['log.dirs', 'metadata.log.dir']) {
    const paths = nodes.flatMap(({ values }) => [
      ...new Set((values[key] ?? '').split(',').filter((path) => path !== '')),
    ])
    const shared = paths.find((path, index) => paths.indexOf(path) < index)
    if (shared === undefined) continue
    throw new LocalClusterError(
      'USAGE',
      `Every node would have ${shared} in ${key}, but nodes cannot share a directory: omit ${key}, or use --nodes 1.`,
    )
  }
}

async function configOf(
  dir: string,
  planned: PlannedNode,
  shared: FormatClusterOptions & { readonly voters: readonly InitialController[] },
): Promise<Readonly<Record<string, string>>> {
  const { grpc, quorum, http } = planned.ports
  const template = readProperties(await readFile(join(templates, planned.template), 'utf8'))
  const given = Object.fromEntries(shared.set.map(parseKeyValue))
  // With an object store, tables go there, as on any other cluster.
  const needsWarehouse =
    isSettingKey(warehouseKey) &&
    !shared.withoutWarehouse &&
    (given['remote.log.storage.url'] ?? '') === ''
  return {
    ...template,
    'node.id': String(planned.id),
    'process.roles': planned.roles.join(','),
    listeners: [
      ...(grpc === undefined ? [] : [`CLIENT://${host}:${grpc}`]),
      ...(quorum === undefined ? [] : [`CONTROLLER://${host}:${quorum}`]),
    ].join(','),
    'http.listener': `${host}:${http}`,
    'controller.quorum.bootstrap.servers': shared.voters
      .map(({ endpoint }) => `${endpoint.host}:${endpoint.port}`)
      .join(','),
    ...(planned.roles.includes('broker') && { 'log.dirs': join(dir, 'data') }),
    'metadata.log.dir': join(dir, 'metadata'),
    ...(needsWarehouse && { [warehouseKey]: pathToFileURL(warehouseDirOf(shared.dir)).href }),
    ...given,
  }
}

async function writeConfig(
  dir: string,
  planned: PlannedNode,
  values: Readonly<Record<string, string>>,
): Promise<void> {
  const origin = `# Made from cluster/${planned.template} by sluice cluster up\n`
  // The file may contain passwords.
  await writeFile(configFileOf(dir), origin + writeProperties(values), { mode: 0o600 })
}
