/** Finds Helm, SeaweedFS and the Kubernetes programs in PATH, or installs them from conda-forge into the download cache. */
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { cachedDownload } from '../download-cache.ts'
import { isInstalled, outputOf } from '../external-programs.ts'

const packages = {
  helm: 'kubernetes-helm',
  etcd: 'etcd',
  kubectl: 'kubernetes-client',
  'kube-apiserver': 'kubernetes-server',
  kubelet: 'kubernetes-node',
  coredns: 'coredns',
  weed: 'seaweedfs',
}

type Program = keyof typeof packages

function findInPath(name: string): string | undefined {
  const paths = (process.env['PATH'] ?? '').split(delimiter).map((dir) => join(dir, name))
  return paths.find((path) => existsSync(path))
}

/** Whether this is a full run, and the programs are installed or can be. */
export function canRun(...names: readonly Program[]): boolean {
  return process.env['INTEROP'] === 'all' && areAvailable(...names)
}

export function areAvailable(...names: readonly Program[]): boolean {
  return (
    names.every((name) => findInPath(name) !== undefined) || isInstalled('micromamba', '--version')
  )
}

export async function programPath(name: Program): Promise<string> {
  const found = findInPath(name)
  if (found !== undefined) return found
  return join(await condaBin(packages[name]), name)
}

/** Installs a package such as `etcd` or `postgresql=18` on first use, and returns the directory of its programs. */
export async function condaBin(spec: string, cache?: string): Promise<string> {
  const install = async (into: string): Promise<string> =>
    outputOf('micromamba', ['create', '-y', '-p', join(into, 'env'), '-c', 'conda-forge', spec], {
      limitMs: 400_000,
    })
  return join(await cachedDownload(spec.replace('=', '-'), install, cache), 'env', 'bin')
}
