/**
 * Injects network faults between containers with iptables and tc rules, which it sets from the host in each node's
 * network namespace. Requires root on the Docker host.
 */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { type Impairment, type Link, type Network } from './network.ts'

const run = promisify(execFile)

/** A container's network namespace, as seen from the host. */
export interface Namespace {
  /** The PID of the container's init process, or 0 if the container is not running. */
  readonly pid: number
  readonly address: string
}

interface Rule {
  readonly link: Link
  readonly impairment: Impairment
  /** The packets that the rule has matched so far, saved because the kernel's counters vanish with a namespace. */
  hitCount: number
}

/** The token bucket's size: two full packets. Larger bursts are delayed. */
const burstBytes = 3200

export class KernelNetwork implements Network {
  readonly #namespaceOf: (id: number) => Namespace
  readonly #rules = new Set<Rule>()

  constructor(namespaceOf: (id: number) => Namespace) {
    this.#namespaceOf = namespaceOf
  }

  async impair(links: readonly Link[], impairment: Impairment): Promise<() => Promise<number>> {
    const rules = links.map((link): Rule => ({ link, impairment, hitCount: 0 }))
    for (const rule of rules) {
      this.#rules.add(rule)
      await this.#add(rule)
    }
    return async () => {
      let hitCount = 0
      for (const rule of rules) {
        this.#rules.delete(rule)
        await this.#count(rule)
        await this.#remove(rule)
        hitCount += rule.hitCount
      }
      return hitCount
    }
  }

  /** Call before a node stops. Saves the packet counters of its rules, which the kernel discards with the namespace. */
  async beforeStop(id: number): Promise<void> {
    for (const rule of this.#rules) if (nodeOf(rule) === id) await this.#count(rule)
  }

  /** Call after a node starts. Reapplies its rules in the new namespace. */
  async afterStart(id: number): Promise<void> {
    for (const rule of this.#rules) if (nodeOf(rule) === id) await this.#add(rule)
  }

  async #add(rule: Rule): Promise<void> {
    const { impairment } = rule
    if (impairment.type === 'slow') {
      const rate = [
        'rate',
        `${impairment.bytesPerS * 8}`,
        'burst',
        String(burstBytes),
        'latency',
        '500ms',
      ]
      await this.#runInNamespace(rule, [
        'tc',
        'qdisc',
        'replace',
        'dev',
        'eth0',
        'root',
        'tbf',
        ...rate,
      ])
      return
    }
    await this.#runInNamespace(rule, ['iptables', '-w', '-I', 'INPUT', ...this.#match(rule)])
  }

  async #remove(rule: Rule): Promise<void> {
    const command =
      rule.impairment.type === 'slow'
        ? ['tc', 'qdisc', 'del', 'dev', 'eth0', 'root']
        : ['iptables', '-w', '-D', 'INPUT', ...this.#match(rule)]
    await this.#runInNamespace(rule, command).catch(() => undefined) // The rule is gone if its namespace is gone.
  }

  async #count(rule: Rule): Promise<void> {
    if (rule.impairment.type === 'slow') {
      const output = await this.#runInNamespace(rule, ['tc', '-s', 'qdisc', 'show', 'dev', 'eth0'])
      rule.hitCount += Number(/overlimits (\d+)/.exec(output)?.[1] ?? 0)
      return
    }
    const { address } = this.#namespaceOf(rule.link.from)
    const output = await this.#runInNamespace(rule, ['iptables', '-w', '-nvxL', 'INPUT'])
    for (const line of output.split('\n')) {
      const columns = line.trim().split(/\s+/)
      if (columns.includes(address)) rule.hitCount += Number(columns[0])
    }
  }

  #match({ link, impairment }: Rule): readonly string[] {
    const { address } = this.#namespaceOf(link.from)
    const from = ['-s', address, '-p', 'tcp']
    switch (impairment.type) {
      case 'loss':
        return [
          ...from,
          ...['-m', 'statistic', '--mode', 'random', '--probability', String(impairment.share)],
          ...['-j', 'DROP'],
        ]
      case 'reset':
        return [...from, '-j', 'REJECT', '--reject-with', 'tcp-reset']
      case 'drop':
        return [...from, '-j', 'DROP']
      case 'delay':
      case 'slow':
        throw new Error(`iptables does not support ${impairment.type}`)
    }
  }

  /** Runs a command in the rule's network namespace. Does nothing if that node is down. */
  async #runInNamespace(rule: Rule, command: readonly string[]): Promise<string> {
    const { pid } = this.#namespaceOf(nodeOf(rule))
    if (pid === 0) return ''
    const { stdout } = await run('nsenter', ['--target', String(pid), '--net', ...command])
    return stdout
  }
}

/** The node that holds the rule. Packets are dropped at the receiver and rate-limited at the sender. */
function nodeOf({ link, impairment }: Rule): number {
  return impairment.type === 'slow' ? link.from : link.to
}
