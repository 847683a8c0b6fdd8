/** Runs the named scenarios, or all, inside the cluster's namespaces. The first argument is the last release's directory. */
import { Installation } from './installation.ts'
import { scenarios } from './scenarios.ts'

const [releaseRoot, ...names] = process.argv.slice(2)
for (const [name, scenario] of Object.entries(scenarios)) {
  if (names.length > 0 && !names.includes(name)) continue
  await using installation = await Installation.create(name, releaseRoot)
  try {
    await scenario(installation)
    console.log(`✓ ${name}`)
  } catch (cause) {
    console.log(`✗ ${name}`, cause, await installation.describe())
    process.exitCode = 1
  }
}
// A client of a failed scenario may still be retrying.
process.exit()
