package kmsclient

// HomeVariable names the directory in which AWS's tools look for .aws. They ignore the HOME of Git Bash.
const HomeVariable = "USERPROFILE"
