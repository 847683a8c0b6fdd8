/** Decides whether Kafka's JVMs are warm, from the share of their CPU time that the JIT compiler threads use. */
import { compilerSeconds, cpuSeconds } from '../proc.ts'
import { type Row } from '../row.ts'
import { type KafkaServer } from './java.ts'

const warmPercentMax = 5
export const warmUpMinutesDefault = 45

/** Measures from its construction on. */
export class CompilerMeter {
  readonly #pids: readonly number[]
  readonly #before: { readonly compiler: number; readonly all: number }

  constructor({ pids }: KafkaServer) {
    this.#pids = pids
    this.#before = { compiler: compilerSeconds(pids), all: cpuSeconds(pids) }
  }

  percent(): number {
    const { compiler, all } = this.#before
    return (100 * (compilerSeconds(this.#pids) - compiler)) / (cpuSeconds(this.#pids) - all)
  }

  /** Returns no row unless the server is a JVM. */
  rows(title: string): readonly Row[] {
    if (this.#before.compiler === 0) return []
    const value = this.percent()
    const name = `${title}: JIT compiler of Kafka (${value < warmPercentMax ? 'warm' : 'NOT warm'})`
    return [{ name, value, unit: '% of CPU', isLowerBetter: true, atMost: warmPercentMax }]
  }
}

/** Repeats a round of load until the server is warm and `roundCountMin` is reached. No round starts after `minutes`. */
export async function warmUpJvm(
  server: KafkaServer,
  roundCountMin: number,
  load: (round: number) => Promise<void>,
  minutes = warmUpMinutesDefault,
): Promise<void> {
  const limitAtMs = performance.now() + minutes * 60_000
  for (let round = 1; performance.now() < limitAtMs; round++) {
    const meter = new CompilerMeter(server)
    await load(round)
    const percent = meter.percent()
    process.stderr.write(`  warm-up ${round}: the JIT compiler used ${percent.toFixed(1)} %\n`)
    if (round >= roundCountMin && percent < warmPercentMax) return
  }
}
