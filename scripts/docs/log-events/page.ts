/** Builds the reference of log events from the catalog, and checks the catalog against the source. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { code, type Page, referencePage, root, table, undescribed } from '../page.ts'
import * as broker from './broker-events.ts'
import * as client from './client-events.ts'
import { type LogEvent, type LogEvents } from './entry.ts'
import { loggedEvents } from './logged-events.ts'
import * as node from './node-events.ts'
import { tableEvents } from './table-events.ts'

const sections: Readonly<Record<string, LogEvents>> = {
  'Nodes and connections': node.nodeEvents,
  Security: node.securityEvents,
  'Controllers and the metadata quorum': node.quorumEvents,
  Replication: broker.replicationEvents,
  Disks: broker.storageEvents,
  'Groups, transactions and schemas': broker.groupsEvents,
  'Scheduled records and schedules': broker.schedulesEvents,
  'Tiered storage, backups and mirrors': broker.objectStoreEvents,
  'Iceberg tables': tableEvents,
  'SDK: producers and consumers': client.clientEvents,
  'SDK: handlers and queues': client.handlersEvents,
  'SDK: stream processing': client.streamsEvents,
}

export const catalog: LogEvents = Object.fromEntries(
  Object.values(sections).flatMap((one) => Object.entries(one)),
)

const levels = ['error', 'warn', 'info', 'debug']

const introduction = `Nodes and the SDK log named events. The names are stable, so you can alert on them. The wording of their fields may change.

A node's [log](../operate/monitoring.md#logs) has the name in \`msg\`. The SDK passes it to the client's [logger](../build/client.md#logging). An event with several levels is listed with its highest. The [kind](warnings.md) of a warning or an error says why Sluice may continue.`

export function logEventsPage(): Page {
  const sources = globSync('src/**/*.ts', { cwd: root }).map(
    (path) => [path, readFileSync(join(root, path), 'utf8')] as const,
  )
  const blocks = Object.entries(sections).flatMap(([title, events]) => [
    `## ${title}`,
    table(
      ['Event', 'Level', 'Kind', 'Meaning', 'What to do'],
      Object.entries(events).toSorted(byLevelAndName).map(row),
    ),
  ])
  const problems = catalogProblems(catalog, new Map(sources))
  return referencePage('log-events', ['# Log events', introduction, ...blocks], problems)
}

type Entry = readonly [name: string, event: LogEvent]

function byLevelAndName([nameA, a]: Entry, [nameB, b]: Entry): number {
  const byLevel = levels.indexOf(a.level) - levels.indexOf(b.level)
  return byLevel === 0 ? nameA.localeCompare(nameB, 'en') : byLevel
}

function row([name, { level, kind, meaning, advice = '' }]: Entry): readonly string[] {
  const link = kind === 'various' ? 'warnings.md' : `warnings.md#${kind}`
  return [anchored(name), level, kind === undefined ? '' : `[${kind}](${link})`, meaning, advice]
}

function anchored(name: string): string {
  return `<a id="${name}"></a>${code(name)}`
}

/** Compares a catalog with source files, given by their paths. */
export function catalogProblems(
  entries: LogEvents,
  sources: ReadonlyMap<string, string>,
): readonly string[] {
  const found = [...sources].map(([path, source]) => loggedEvents(path, source))
  const logged = found.flatMap(({ events }) => events)
  const unlisted = logged
    .filter(({ name }) => !Object.hasOwn(entries, name))
    .map(({ name, path }) => `${path} logs ${name}. Add it to scripts/docs/log-events`)
  const mismatches = Object.entries(entries).flatMap(([name, { level, meaning, advice }]) => {
    const used = logged.filter((event) => event.name === name).map((event) => event.level)
    if (used.length === 0) return `${name} is in the catalog, but nothing logs it`
    const highest = levels.find((one) => used.some((other) => other === one))
    const isUnderstated = highest !== undefined && levels.indexOf(highest) < levels.indexOf(level)
    const isOverstated = !used.includes(level) && !used.includes(undefined)
    if (isUnderstated || isOverstated) return `${name} is logged as ${highest}, not as ${level}`
    return undescribed([
      [name, meaning],
      [`the advice for ${name}`, advice ?? 'none is needed'],
    ])
  })
  return [...found.flatMap(({ problems }) => problems), ...new Set(unlisted), ...mismatches]
}
