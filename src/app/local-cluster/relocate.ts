/**
 * Opens the state of a local cluster whose directory may have been moved or copied. The state file and the node
 * configurations contain absolute paths, so a copy would write to the original's logs. This module rewrites the paths
 * to the new location.
 */
import { readFile, stat, writeFile } from 'node:fs/promises'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { readProperties, writeProperties } from '../../config/properties.ts'
import { nodeDirOf, warehouseDirOf, warehouseKey } from './cluster-dir.ts'
import { LocalClusterError } from './local-cluster-error.ts'
import { configFileOf } from './node-process.ts'
import { type LocalClusterState, readState, stateFileName, writeState } from './state-file.ts'

const pathKeys = ['log.dirs', 'metadata.log.dir']

/** Returns the cluster's state after updating its paths, or undefined if the directory has no cluster. */
export async function openState(dir: string): Promise<LocalClusterState | undefined> {
  const home = resolve(dir)
  const state = await readState(home)
  const [first] = state?.nodes ?? []
  if (state === undefined || first === undefined) return state
  const before = dirname(first.dir)
  if (before === home || (await isSameDirectory(before, home))) return state
  const isCopy = (await readState(before).catch(() => undefined))?.clusterId === state.clusterId
  if (isCopy) await rejectSharedDirectories(state, { before, home })
  for (const { id } of state.nodes) await rewriteConfig(nodeDirOf(home, id), { before, home })
  const moved: LocalClusterState = {
    ...state,
    nodes: state.nodes.map(({ process: identity, ...node }) => ({
      ...node,
      dir: nodeDirOf(home, node.id),
      // The processes of a copy belong to the original cluster.
      ...(identity !== undefined && !isCopy && { process: identity }),
    })),
  }
  await writeState(home, moved)
  return moved
}

/** The configured log directories outside the cluster directory. They are never deleted automatically. */
export async function directoriesOutside(
  dir: string,
  state: LocalClusterState,
): Promise<readonly string[]> {
  const found = state.nodes.map(async ({ dir: nodeDir }) => {
    const text = await readFile(configFileOf(nodeDir), 'utf8').catch(() => '')
    const values = readProperties(text)
    return pathKeys.flatMap((key) => pathsIn(values[key] ?? '')).map((path) => resolve(path))
  })
  const paths = (await Promise.all(found)).flat()
  return [...new Set(paths)].filter((path) => !isWithin(path, resolve(dir)))
}

interface Relocation {
  readonly before: string
  readonly home: string
}

/** Whether both paths are the same directory, through a symlink or another mount point. If so, nothing was moved. */
async function isSameDirectory(before: string, home: string): Promise<boolean> {
  const [left, right] = await Promise.all(
    [before, home].map(async (dir) => stat(join(dir, stateFileName)).catch(() => undefined)),
  )
  return left !== undefined && left.ino === right?.ino && left.dev === right.dev
}

/** Rejects a copy that shares an external log directory with the original, because both would write to it. */
async function rejectSharedDirectories(
  state: LocalClusterState,
  { before, home }: Relocation,
): Promise<void> {
  const here = state.nodes.map((node) => ({ ...node, dir: nodeDirOf(home, node.id) }))
  const originalPaths = await directoriesOutside(before, state)
  const copyPaths = await directoriesOutside(before, { ...state, nodes: here })
  const shared = copyPaths.find((path) => originalPaths.includes(path))
  if (shared === undefined) return
  throw new LocalClusterError(
    'FAILED',
    `${home} is a copy of the cluster in ${before}, and both would write to ${shared}: copy that directory too, and name the copy in node.properties below ${home}.`,
  )
}

async function rewriteConfig(nodeDir: string, { before, home }: Relocation): Promise<void> {
  const file = configFileOf(nodeDir)
  const text = await readFile(file, 'utf8')
  const lines = text.split('\n').map((line) => {
    const [[key, value] = []] = Object.entries(readProperties(line))
    if (key === warehouseKey && value === pathToFileURL(warehouseDirOf(before)).href)
      return writeProperties({ [key]: pathToFileURL(warehouseDirOf(home)).href }).trimEnd()
    if (key === undefined || value === undefined || !pathKeys.includes(key)) return line
    const paths = pathsIn(value).map((path) =>
      isWithin(path, before) ? join(home, relative(before, path)) : path,
    )
    return writeProperties({ [key]: paths.join(',') }).trimEnd()
  })
  if (lines.join('\n') !== text) await writeFile(file, lines.join('\n'))
}

function pathsIn(value: string): readonly string[] {
  return value
    .split(',')
    .map((path) => path.trim())
    .filter((path) => path !== '')
}

function isWithin(path: string, dir: string): boolean {
  return path === dir || path.startsWith(dir.endsWith(sep) ? dir : `${dir}${sep}`)
}
