/**
 * A program that has a release create a cluster and write its features, and prints the IDs that the release chose. It is
 * a separate process, because it leaves a transaction and a job unfinished.
 */
import { featuresOf } from '../formats/features/all.ts'
import { writeFeatures, type WritePlan } from '../formats/write-archive.ts'

export interface WriteOrder extends Omit<WritePlan, 'features'> {
  readonly featureNames: readonly string[]
  readonly shiftMs: number
}

const order = JSON.parse(process.argv[2] ?? '') as WriteOrder
const features = featuresOf(order.level).filter(({ name }) => order.featureNames.includes(name))
const ids = await writeFeatures({ ...order, features }, order.shiftMs)
process.stdout.write(`\n${JSON.stringify(ids)}`, () => process.exit(0))
