/** Decodes bytes that a release wrote. A round trip would not notice that a stored code has changed its meaning. */
import { testStoredCodes } from '../../../../../formats/stored-codes.ts'

testStoredCodes('features/queues/core/coordinator')
