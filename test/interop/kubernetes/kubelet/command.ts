/** `npm run interop -- kubernetes`: starts a single-node Kubernetes, and runs `main.ts` inside its namespaces. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { buildOf, lastRelease } from '../../../rolling/releases.ts'
import { isInstalled } from '../../external-programs.ts'
import { programPath } from '../programs.ts'
import { scenarios } from './scenarios.ts'

const script = join(import.meta.dirname, 'cluster.sh')
const programs = [
  'helm',
  'etcd',
  'kubectl',
  'kube-apiserver',
  'kubelet',
  'coredns',
  'weed',
] as const
const debianPackages =
  'containerd runc containernetworking-plugins iptables iproute2 conntrack busybox-static'

/** Returns the exit status. */
export async function runOnKubernetes(names: readonly string[]): Promise<number> {
  const problem = findProblem(names)
  if (problem !== undefined) {
    console.error(problem)
    return 2
  }
  const directories: string[] = []
  for (const name of programs) directories.push(dirname(await programPath(name)))
  // They come last, because a system directory among them may have an older Node.js.
  const env = { ...process.env, PATH: [process.env['PATH'], ...directories].join(delimiter) }
  const { root } = await buildOf(lastRelease)
  const directory = mkdtempSync(join(tmpdir(), 'sluice-kubernetes-'))
  const run = (program: string, ...args: readonly string[]): number =>
    spawnSync(program, args, { env, stdio: 'inherit' }).status ?? 1
  // Ctrl-C also reaches the children, after which the cluster still has to be stopped.
  process.on('SIGINT', () => undefined)
  try {
    const main = [
      process.execPath,
      '--no-warnings',
      join(import.meta.dirname, 'main.ts'),
      root,
      ...names,
    ]
    const steps = [
      [process.execPath, 'scripts/entry/pages.js'],
      [script, 'up', directory, root],
      [script, 'run', directory, ...main],
    ]
    return steps.every(([program, ...args]) => run(program, ...args) === 0) ? 0 : 1
  } finally {
    if (run(script, 'down', directory) === 0) rmSync(directory, { recursive: true })
  }
}

function findProblem(names: readonly string[]): string | undefined {
  const unknown = names.find((name) => !(name in scenarios))
  if (unknown !== undefined)
    return `${unknown} is not a scenario. Choose from: ${Object.keys(scenarios).join(', ')}.`
  if (process.getuid?.() !== 0 || !existsSync('/sys/fs/cgroup/cpuset'))
    return 'The kubelet needs root on a Linux host with cgroup v1.'
  const hasTools = ['containerd', 'runc', 'iptables', 'conntrack'].every((name) =>
    isInstalled(name, '--version'),
  )
  if (hasTools && existsSync('/usr/lib/cni/bridge') && isInstalled('busybox', 'true'))
    return undefined
  return `Programs are missing. On Debian, run: apt-get install ${debianPackages}`
}
