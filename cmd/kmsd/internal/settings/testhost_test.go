package settings_test

import _ "github.com/kmsd/kmsd/internal/test/testhost" // hides the developer's settings
