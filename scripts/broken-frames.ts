/**
 * `npm run broken-frames`: starts a broker and sends it malformed Kafka requests. The last line of output is the
 * result. The exit status is 1 if a frame had any effect beyond closing its own connection, and the offending frames
 * are then printed above the result.
 *
 *   npm run broken-frames -- [--rounds 20] [--seed X]
 */
import { parseArgs } from 'node:util'
import { sendBrokenFrames } from '../test/broken-frames/campaign.ts'
import { setup as bundle } from '../test/processes/bundled.ts'

process.exitCode = await main()

async function main(): Promise<number> {
  let values: { readonly rounds: string; readonly seed: string }
  try {
    values = parseArgs({
      options: {
        rounds: { type: 'string', default: '20' },
        seed: { type: 'string', default: String(Date.now() % 1e9) },
      },
    }).values
  } catch (cause) {
    console.error(`broken-frames: ${cause instanceof Error ? cause.message : String(cause)}`)
    return 2
  }
  const { rounds, seed } = values
  if (!/^[1-9]\d{0,5}$/.test(rounds)) {
    console.error(`broken-frames: --rounds takes a positive integer, not '${rounds}'.`)
    return 2
  }
  await bundle()
  const verdict = await sendBrokenFrames({ seed, roundCount: Number(rounds) }, (line) => {
    console.log(line)
  })
  for (const problem of verdict.problems) console.log(problem)
  const { frameCount, responseCount, bystanderCount, heapMib, problems } = verdict
  const [before, after] = heapMib.map((mib) => mib.toFixed(1))
  console.log(
    `broken frames, seed ${seed}: ${frameCount} sent, ${responseCount} responses, ` +
      `${bystanderCount} records produced and consumed by another client, heap ${before} to ${after} MiB: ` +
      (problems.length === 0 ? 'no problems' : `${problems.length} problems`),
  )
  return problems.length === 0 ? 0 : 1
}
