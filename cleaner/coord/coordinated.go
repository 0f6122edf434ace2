package coord

// Coordinated is true, and decides nothing. Tests read it to learn whether test/mutate has taken the coordination out of their build.
const Coordinated = true // mutant: Uncoordinated
