/** A mistake in the project. Its message is all that the author needs to see. */
export class BuildError extends Error {}
