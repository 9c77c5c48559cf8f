// Package rights generates the policies of applications, teams and people, and recognizes them when they are read
// back. The commands call it directly, and the console through the admin API. A released text never changes, because a
// stored policy that no edition generates counts as edited.
//
// Trust: it reads and stores nothing. Whoever controls its input gets a text that they could have written themselves,
// and that only IAM's permissions can put into effect. Whoever may store a policy can make it count as generated, with
// the rights that are then reported.
package rights
