package ownersocket

// AdminName is the name of the admin socket in the data directory.
const AdminName = "admin.sock"
