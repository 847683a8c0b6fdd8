/** Finds the count limits of a node and of the SDK in the source: module constants named `…Max`, and settings. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const src = fileURLToPath(new URL('../../src/', import.meta.url))

/** Code that serves no other user: the simulator, the browser and one-shot commands. */
const singleUser =
  /^((features\/[^/]+\/)?(testkit|sim|console)|app\/(cli|local-cluster|doctor|apply|inspect|operations))\//

/** Names of limits on something other than a number of entries, by their unit. */
const notCounts =
  /(ms|seconds|bytes|length|depth|characters|chars|ratio|factor|epoch|version|port|int|int32|integer|long|number|id|lag|iterations)Max$/i

/** Names of limits on the work of one operation, which holds nothing once it has ended. */
const perOperation = /(attempt|concurren|width|listed|reported|logged|shown|named|step|round|page)/i

export interface CountLimit {
  /** `path#name` for a constant, or the name of a setting. */
  readonly id: string
  /** The value of a constant that is a plain number. */
  readonly value: number
}

/** Omits the capacity of a `RecentMap` or a `Semaphore`, because the row of that class covers it. */
export function countLimits(): readonly CountLimit[] {
  const files = globSync('**/*.ts', { cwd: src }).filter((path) => !singleUser.test(path))
  return files.flatMap((path) => {
    const text = readFileSync(join(src, path), 'utf8')
    const constants = [...text.matchAll(/^(?:export )?const (\w+Max) = (.*)/gm)]
      .filter(([, name = '']) => !notCounts.test(name) && !perOperation.test(name))
      .filter(([, name = '']) => !isPassedToContainer(text, name))
      .map(([, name = '', value = '']) => ({
        id: `${path}#${name}`,
        value: Number(value.replaceAll('_', '')),
      }))
    const settings = /^(config|features\/[^/]+(\/core)?)\/settings/.test(path)
      ? [...text.matchAll(/^ {2}'([a-z.]*\b(?:max|limit)\b[a-z.]*)':/gm)]
      : []
    const counts = settings.filter(([, id = '']) => !/\b(ms|bytes|seconds|ratio|rate)\b/.test(id))
    return [...constants, ...counts.map(([, id = '']) => ({ id, value: NaN }))]
  })
}

function isPassedToContainer(text: string, name: string): boolean {
  return new RegExp(`(new RecentMap(<[^(]*>)?\\(\\s*|queueCountMax: )${name}\\b`).test(text)
}
