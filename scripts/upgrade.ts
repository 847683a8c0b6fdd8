/**
 * `npm run upgrade`: performs a rolling upgrade from each released version to this one, and a rollback, while clients
 * of all versions run. `test/rolling/README.md` describes the steps and the letters of `--order`.
 *
 *   npm run upgrade -- [--from COMMIT] [--order bbbccC | --all]
 */
import { parseArgs } from 'node:util'
import { setup as bundle } from '../test/processes/bundled.ts'
import { allOrders, mainOrders } from '../test/rolling/orders.ts'
import { buildOf, isInHistory, releases, thisBuild } from '../test/rolling/releases.ts'
import { runUpgrade } from '../test/rolling/upgrade.ts'

process.exitCode = await main().catch((cause: unknown) => {
  console.error(`upgrade: ${cause instanceof Error ? cause.message : String(cause)}`)
  return 2
})

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      from: { type: 'string' },
      order: { type: 'string', multiple: true },
      all: { type: 'boolean', default: false },
    },
  })
  const orders = values.order ?? (values.all ? allOrders : mainOrders)
  const unknownOrder = orders.find((order) => !allOrders.includes(order))
  if (unknownOrder !== undefined)
    throw new Error(
      `--order takes the letters of nnN or of bbbccC in any order, not '${unknownOrder}'`,
    )
  const names = releases.map(({ name }) => name)
  if (values.from !== undefined && !names.includes(values.from))
    throw new Error(`--from takes ${names.join(' or ')}, not '${values.from}'`)
  for (const release of releases)
    if (!(await isInHistory(release)))
      throw new Error(`${release.name} is not in this clone's history: run git fetch --unshallow`)
  await bundle()
  const builds = await Promise.all(releases.map(buildOf))
  const programs = [...builds, thisBuild]
  const runs = builds
    .filter(({ name }) => name === (values.from ?? name))
    .flatMap((from) => orders.map((order) => ({ from, order })))
  let failedCount = 0
  for (const { from, order } of runs) {
    console.log(`--from ${from.name} --order ${order}`)
    try {
      const count = await runUpgrade({ from, order, programs, isFull: true, report: console.log })
      console.log(`  ${count} records, each read, committed and counted once`)
    } catch (cause) {
      failedCount += 1
      console.log(`  FAILED: ${cause instanceof Error ? cause.message : String(cause)}`)
    }
  }
  console.log(`upgrade: ${runs.length} runs, ${failedCount} failed`)
  return failedCount === 0 ? 0 : 1
}
