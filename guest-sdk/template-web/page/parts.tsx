import { OutcomeUnknown, Refused } from "quorate-client";

const EUROS = new Intl.NumberFormat("en", { style: "currency", currency: "EUR" });

export const price = (cents: number): string => EUROS.format(cents / 100);

function explain(error: Error): string {
  if (error instanceof Refused) return `Sorry, ${error.message}.`;
  if (error instanceof OutcomeUnknown) return "No answer has come. Your orders show the outcome.";
  return "The shop cannot be reached. Please try again.";
}

export function Problem({ error }: { error: Error | undefined }) {
  return error && <p role="alert">{explain(error)}</p>;
}
