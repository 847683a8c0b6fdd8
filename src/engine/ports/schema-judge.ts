/** The port that takes schemas apart and compares them. A node does that in a thread, a simulation in place. */
import { type Outcome } from '../../core/api/error-code.ts'
import { type Question, type Verdict } from '../../core/schema/question.ts'

/** Answers as `core/schema/judge.ts` does, one question after the other. One that takes too long is refused. */
export type SchemaJudge = (question: Question) => Promise<Outcome<Verdict>>
