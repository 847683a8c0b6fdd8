/** `sluice queue pause|resume|limits`: the limits that the brokers enforce for all workers of a share group. */
import { type Command } from 'commander'
import { commandLine } from '../../../base/command-line.ts'
import { type QueueLimits } from '../core/settings/queue-settings.ts'
import { type QueueLimitChanges } from '../client/admin/queue-limit-configs.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { parseInteger } from '../../../app/operations/integers.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { Shell } from '../../../app/cli/shell.ts'

interface LimitFlags {
  readonly concurrency?: string
  readonly rate?: string
  readonly keyConcurrency?: string
  readonly keyRate?: string
}

const unitsMs: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}

const help = `
Without options, shows the limits. A limit that is not named stays as it is, and "off" removes one.

Examples:
  sluice queue limits resize
  sluice queue limits resize --concurrency 10 --rate 100/1m
  sluice queue limits resize --key-concurrency 5 --key-rate 10/1s --rate off`

export function addLimitCommands(queue: Command): void {
  queue
    .command('pause <group>')
    .description('Stop delivering jobs to all workers of a share group')
    .addHelpText('after', '\nRunning jobs finish.\n\nExamples:\n  sluice queue pause resize')
    .action(async (group: string, _: object, command: Command) => {
      await change(command, group, async ({ queues }) => queues.pause(group))
    })
  queue
    .command('resume <group>')
    .description('Deliver jobs to a paused share group again')
    .addHelpText('after', '\nExamples:\n  sluice queue resume resize')
    .action(async (group: string, _: object, command: Command) => {
      await change(command, group, async ({ queues }) => queues.resume(group))
    })
  queue
    .command('limits <group>')
    .description('Show or set the concurrency and rate limits of a share group and of its keys')
    .option('--concurrency <n>', 'maximum number of jobs that all workers hold at once')
    .option(
      '--rate <n/period>',
      'maximum number of attempts that start in any period, as in 100/1m',
    )
    .option(
      '--key-concurrency <n>',
      'maximum number of jobs of one key at once; 1 keeps their order, unless the queue has keyBy',
    )
    .option(
      '--key-rate <n/period>',
      'maximum number of attempts of one key that start in any period',
    )
    .addHelpText('after', help)
    .action(async (group: string, flags: LimitFlags, command: Command) => {
      const changes = changesOf(flags)
      const isChange = Object.values(changes).some((value) => value !== undefined)
      await change(command, group, async ({ queues }) => {
        if (isChange) await queues.setLimits(group, changes)
      })
    })
}

/** Applies a change and prints the resulting limits. */
async function change(
  command: Command,
  group: string,
  apply: (admin: Client['admin']) => Promise<void>,
): Promise<void> {
  const shell = Shell.of(command)
  const { limits, isKnown } = await withClient(shell, async ({ admin }) => {
    await apply(admin)
    const groups = await admin.groups.list().catch(() => undefined)
    return {
      limits: await admin.queues.limits(group),
      isKnown: groups?.some(({ groupId, type }) => groupId === group && type === 'share') ?? true,
    }
  })
  const { isPaused, concurrency = null, rateLimit = null, keyConcurrency = null } = limits
  const { keyRateLimit = null } = limits
  shell.printResult(
    { group, isPaused, concurrency, rateLimit, keyConcurrency, keyRateLimit },
    textOf(group, limits),
  )
  if (!isKnown)
    shell.note(
      `There is no share group ${group} yet. Its limits apply once it exists. To list the groups: sluice group list`,
    )
  if (isPaused) shell.note(`To resume it: ${commandLine('queue resume', [group], {})}`)
}

function textOf(
  group: string,
  { isPaused, concurrency, rateLimit, keyConcurrency, keyRateLimit }: QueueLimits,
): string {
  const rateText = (rate: QueueLimits['rateLimit']): string =>
    rate ? `${rate.max} in ${rate.intervalMs} ms` : 'off'
  return `Group ${group} is ${isPaused ? 'paused' : 'not paused'}. Concurrency: ${concurrency ?? 'off'}. Rate limit: ${rateText(rateLimit)}. Concurrency per key: ${keyConcurrency ?? 'off'}. Rate limit per key: ${rateText(keyRateLimit)}.`
}

function changesOf({ concurrency, rate, keyConcurrency, keyRate }: LimitFlags): QueueLimitChanges {
  const countOf = (what: string, text: string | undefined): number | null | undefined => {
    if (text === undefined) return undefined
    return text === 'off' ? null : parseInteger(text, { what, min: 1 })
  }
  return {
    concurrency: countOf('--concurrency', concurrency),
    rateLimit: rate === undefined ? undefined : rateOf('--rate', rate),
    keyRateLimit: keyRate === undefined ? undefined : rateOf('--key-rate', keyRate),
    keyConcurrency: countOf('--key-concurrency', keyConcurrency),
  }
}

function rateOf(flag: string, text: string): NonNullable<QueueLimits['rateLimit']> | null {
  if (text === 'off') return null
  const [, max, count = '1', unit = ''] =
    /^([1-9]\d{0,9})\/([1-9]\d{0,8})?(ms|s|m|h|d)$/.exec(text) ?? []
  const unitMs = unitsMs[unit]
  if (unitMs === undefined)
    throw new CommandError(
      'USAGE',
      `${flag} takes a count and a period in ms, s, m, h or d, such as 100/1m, or off, not '${text}'.`,
    )
  return { max: Number(max), intervalMs: Number(count) * unitMs }
}
