// Tells the input of a new job from the output of a workflow.

import type { Json } from '../values.ts';

/** The value of `job.continueAsNew`. */
export class Successor {
  readonly input: Json;

  constructor(input: Json) {
    this.input = input;
  }
}
